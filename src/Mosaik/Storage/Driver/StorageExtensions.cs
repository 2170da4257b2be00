using Mosaik.Groups.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>Gives the modules above <c>Groups</c> the details of storage that consensus itself does not need.</summary>
internal static class StorageExtensions
{
    extension(GroupsContext node)
    {
        /// <summary>The data directory, or null if groups are kept only in memory.</summary>
        public NodeDataDirectory? DataDirectory => (node.Storage as NodeStorage)?.DataDirectory ?? (node.Storage as MachineStorage)?.DataDirectory;

        /// <summary>The names that the .NET host registers, or null without a host or a data directory.</summary>
        public RegisteredNames? RegisteredNames => (node.Storage as NodeStorage)?.RegisteredNames;
    }

    extension(GroupContext group)
    {
        /// <summary>The contents of the metadata file (named <c>group</c>) in the group's directory.</summary>
        public GroupFile Metadata => new(group.Label, group.Safety.SettingValue, KeyFingerprint: $"{group.Key.Secret.Hashed().Derive("folder")}")
        {
            Name = group.Name,
            DefinitionFingerprint = $"{group.Definition.Family}", // the same for all definitions with this name
            RegistrationFingerprint = (group.HostedId ?? group.Variants?.Identity)?.ToString(null, null),
        };
    }
}
