using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking;
using Mosaik.Storage.Driver;

namespace Mosaik;

/// <content>Connects the groups to the machine directory (docs/protocol/machine-directory.md).</content>
public sealed partial class Network
{
    /// <summary>Selects the node's storage, and keeps a group from starting empty beside the data that it had in the machine directory.</summary>
    private void AddStorage(GroupsContext context, bool isSimulated)
    {
        context.Storage = _dataDirectory is null ? null : new NodeStorage(context, _dataDirectory);
        if (isSimulated && _options is { Disk.MachineRoot: null, UsesMachineDirectory: false })
            return;
        var directories = new MachineDirectory(_options.MachineLocation, _options.Disk.MachineRoot, NetworkId);
        var key = _options.Key == _rendezvous?.UserKey ? null : _options.Key;
        if (_options.UsesMachineDirectory)
        {
            OptionCheck.Require(
                _options is { Backup: null, RestoreFrom: null, ClusterId: null }, nameof(NetworkOptions.DataDirectory),
                "must be set for Backup, RestoreFrom and ClusterId, because they need a directory that belongs to one node");
            context.Storage = new MachineStorage(context, directories, directories.GetName(key), _options.Disk)
            {
                PathLogLevel = _options.LoggerFactory is StandardErrorLogger ? LogLevel.Warning : LogLevel.Information,
                ProcessName = isSimulated ? Local.Name : $"{Environment.ProcessId} ({AppDomain.CurrentDomain.FriendlyName})",
            };
        }

        // A test that keeps its data in memory has chosen to start empty, and a restore brings its own data.
        if (_options.RestoreFrom is not null || (context.Storage is null && _options.Allow.HasFlag(Allowances.NoPersistence)))
            return;
        var written = new Lazy<Dictionary<string, string>>(() => directories.FindWrittenGroups([key, _options.PreviousKey, null]));
        context.CheckMachineData = (definition, options) =>
        {
            if (options.AllowEmptyStart || options.Role == GroupRole.Learner || options.IsReader
                || !written.Value.TryGetValue($"{definition.Family}", out var path) || !StartsEmpty(context, definition, options))
                return;
            throw new MosaikConfigurationException(
                nameof(options.AllowEmptyStart),
                $"is not set, but \"{options.Collection?.Name ?? options.Name ?? definition.Description}\" would start empty beside its data in '{path}'. "
                + "It was stored there before DataDirectory, Replicas, Key, Safety or IsStored was changed. To keep the data, undo that change, or copy "
                + "the data with 'mosaik group export' and the collection's 'import' command, and set AllowEmptyStart. "
                + "To delete it, run 'mosaik reset' with the network's name");
        };
    }

    // Data of the same name in the node's own directory is either opened, or reported by the scan of that directory.
    private static bool StartsEmpty(GroupsContext context, GroupDefinition definition, GroupOptions options)
    {
        var family = $"{definition.Family}";
        var usesStorage = options.IsStored != false && (context.Storage is not MachineStorage || options.Safety == Safety.ThisMachine);
        return !usesStorage || context.DataDirectory?.GroupFiles.Find(file => file.DefinitionFingerprint == family, maxCount: 1) is not [_];
    }
}
