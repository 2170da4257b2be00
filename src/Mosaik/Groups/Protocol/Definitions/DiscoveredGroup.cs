using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>Evidence that a group exists on a peer or in the local data directory. The node that has the group is called its holder.</summary>
/// <param name="Id">The group.</param>
/// <param name="Safety">The group's quorum rule. Null for <see cref="Safety.Strict"/>, whose fixed list of voters peers do not announce.</param>
/// <param name="Flags">The state of the group on the holder.</param>
internal sealed record DiscoveredGroup(GroupId Id, Safety? Safety, GroupStateFlags Flags)
{
    /// <summary>The node that holds the group; null for the local data directory.</summary>
    public PeerId? Peer { get; init; }

    /// <summary>The kind of group or collection and its data types. Empty if the holder has not announced them.</summary>
    public string Description { get; init; } = "";

    /// <summary>The position of the last entry in the holder's conversion source, or null if the holder has none.</summary>
    /// <remarks>
    /// A conversion source is the log that a group wrote before it was configured to require a quorum. That change creates a new group.
    /// The node with the most recent source converts it into the new group's initial state.
    /// </remarks>
    public LogCursor? ConversionSourceEnd { get; init; }

    /// <summary>
    /// Distinguishes conversion sources with the same end: the start of the lineage or, while the source runs, of its leader's id. It is 0
    /// if it is unknown.
    /// </summary>
    public ulong ConversionOrigin { get; init; }

    /// <summary>The last entry of each of the latest terms in the local conversion source. It is not announced.</summary>
    public IReadOnlyList<LogCursor> ConversionTermEnds { get; init; } = [];

    /// <summary>Why the group competes with the local definition, if that is not its name; otherwise null. It is not announced.</summary>
    public NameRecord? Record { get; init; }

    /// <summary>Whether this is data of another family, which the group being opened may have had under other options, another signature or another name.</summary>
    public bool IsEarlierDefinition =>
        Record?.Relation is NameRelation.OtherOptions or NameRelation.OtherSignature or NameRelation.SharedKey or NameRelation.DroppedName;

    /// <summary>Whether the group has had a leader, and the holder takes part in it.</summary>
    public bool IsRunning => HasFlags(GroupStateFlags.Bootstrapped) && !HasFlags(GroupStateFlags.Suspended);

    /// <summary>
    /// Returns the safety mode with which a base id gives this group's id, or null if the group has another base id. A reader and the CLI
    /// find the writers' settings in this way. <paramref name="assumedSafety"/> is tried for Strict, whose voters are not announced.
    /// </summary>
    public Safety? FindSafety(GroupId idWithoutSafety, Safety? assumedSafety = null) =>
        (Safety ?? assumedSafety) is { } safety && GroupIdentity.WithSafety(idWithoutSafety, safety) == Id ? safety : null;

    public bool HasFlags(GroupStateFlags flags) => (Flags & flags) == flags;
}

/// <summary>The state of a group on the node that holds it. The values up to <see cref="Closed"/>, and those from <see cref="Lagging"/>, are announced to peers.</summary>
[Flags]
internal enum GroupStateFlags
{
    /// <summary>The holder has opened the group, and no other flag applies.</summary>
    None = 0,

    /// <summary>The group has had a leader.</summary>
    Bootstrapped = 1,

    /// <summary>The holder has log entries of the group on its disk.</summary>
    Stored = 2,

    /// <summary>The holder can vote.</summary>
    Voter = 4,

    /// <summary>The holder is still reading its data directory, so the other flags may be incomplete.</summary>
    Opening = 8,

    /// <summary>
    /// The holder has set the AllowEmptyStart option. The option lets it start an empty group even if the name is in use with other settings.
    /// </summary>
    AllowsEmptyStart = 16,

    /// <summary>
    /// The holder has the group's data but takes no part in the group, for example because its settings conflict with that data. The group is
    /// then missing from the holder's peer entry (the record that a node gossips about itself).
    /// </summary>
    Suspended = 32,

    /// <summary>The holder's application does not have the group open. This flag is always combined with <see cref="Suspended"/>.</summary>
    Closed = 256, // DefinitionCodec uses 64 and 128 for its own flags

    /// <summary>
    /// The group was inferred from its id in a peer entry, because the peer announces no settings. This applies to Rust nodes.
    /// </summary>
    Inferred = 512,

    /// <summary>The local data was copied from the log that the group had before it was configured to require a quorum.</summary>
    Converted = 1024,

    /// <summary>The holder trails the leader by so much that its current reads may fail.</summary>
    Lagging = 2048,

    /// <summary>The holder has <c>RestoreFrom</c> and no data, and has not found that the group may start empty.</summary>
    AwaitsRestore = 4096,

    /// <summary>The holder has the latest conversion source, but another holder's source has entries that it lacks.</summary>
    Unmerged = 8192,
}
