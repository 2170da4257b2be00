using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Chooses between postcard and JSON for a group whose format the application has not set (docs/protocol/definitions.md#stored-formats). The
/// format is part of the group's id, so the format of existing data outranks the default. Thread-safe.
/// </summary>
internal sealed class FormatChoice
{
    private readonly DatumFormat _defaultFormat, _otherFormat;
    private readonly Safety? _safety;

    // The other format is described only if its group may exist, because the application's types may not support it.
    private readonly Lazy<(GroupId IdWithoutSafety, string Label)> _default, _other;

    /// <param name="defaultFormat">The node's format.</param>
    /// <param name="safety">The group's own safety mode. It is assumed for a group whose voters are not announced.</param>
    /// <param name="describe">Returns the id and the label that the group has in a format.</param>
    public FormatChoice(DatumFormat defaultFormat, Safety? safety, Func<DatumFormat, (GroupId IdWithoutSafety, string Label)> describe)
    {
        (_defaultFormat, _otherFormat, _safety) = (defaultFormat, defaultFormat.IsPostcard ? JsonFormat.Adopted : DatumFormat.Postcard, safety);
        (_default, _other) = (new(() => describe(_defaultFormat)), new(() => describe(_otherFormat)));
    }

    /// <summary>Both formats. The default comes first, because it wins if both exist.</summary>
    public DatumFormat[] Formats => [_defaultFormat, _otherFormat];

    public (GroupId IdWithoutSafety, string Label) Describe(DatumFormat format) => (format.IsPostcard == _defaultFormat.IsPostcard ? _default : _other).Value;

    /// <summary>Returns the format in which a new handle starts, before the node has asked its peers and its backup.</summary>
    /// <param name="localGroups">The groups of the same name that this node stores or has open.</param>
    /// <param name="excludedId">The id of the other side of a migration, which must stay a separate group.</param>
    public DatumFormat ChooseAtOpening(IEnumerable<DiscoveredGroup> localGroups, GroupId? excludedId) =>
        FindIn(localGroups.Where(group => excludedId is not { } id || group.FindSafety(id, _safety) is null)) ?? _defaultFormat;

    /// <summary>Returns the format that a member without data must have, or null if nothing speaks for either.</summary>
    /// <param name="diskGroups">The groups of the same name in the local data directory.</param>
    /// <param name="peerGroups">The groups of the same name on peers.</param>
    /// <param name="backupFormat">The format of the group's backup, if one has been found.</param>
    public DatumFormat? Choose(IEnumerable<DiscoveredGroup> diskGroups, IReadOnlyList<DiscoveredGroup> peerGroups, DatumFormat? backupFormat)
    {
        var formatOfData = FindIn(diskGroups.Where(static group => group.HasFlags(GroupStateFlags.Stored)))
            ?? FindIn(peerGroups.Where(static group => group.HasFlags(GroupStateFlags.Bootstrapped) || group.ConversionSourceEnd is not null))
            ?? backupFormat;

        // Voters that are about to create the group must agree. Postcard wins, because nodes that cannot change their format default to it.
        return formatOfData
            ?? (peerGroups.Any(group => group.HasFlags(GroupStateFlags.Voter) && !Has(group, DatumFormat.Json()) && Has(group, DatumFormat.Postcard)) ? DatumFormat.Postcard : null);
    }

    private DatumFormat? FindIn(IEnumerable<DiscoveredGroup> groups) => Array.Find(Formats, format => groups.Any(group => Has(group, format)));

    private bool Has(DiscoveredGroup group, DatumFormat format) => group.FindSafety(Describe(format).IdWithoutSafety, _safety) is not null;
}
