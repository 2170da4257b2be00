using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>
/// The status of one member of a group or collection. For a collection, <see cref="Items"/> is not null.
/// </summary>
public sealed record GroupFigures
{
    /// <summary>Gets the id of the group.</summary>
    public required GroupId Id { get; init; }

    /// <summary>
    /// Gets the state machine's type name, or the collection's type name with its type arguments, as declared on the reporting node.
    /// </summary>
    public string Machine { get; init; } = "";

    /// <summary>Gets this member's role in the group.</summary>
    public GroupRole Role { get; init; }

    /// <summary>Gets whether this member is either the leader, or a follower that has verified its log against the leader's log.</summary>
    public bool IsOnline { get; init; }

    /// <summary>Gets the current leader, or null if this member knows of none.</summary>
    public PeerId? Leader { get; init; }

    /// <summary>Gets the index of the last log entry that is committed and applied on this member.</summary>
    public LogIndex Committed { get; init; }

    /// <summary>Gets the index of the last entry in this member's log, which may not be committed yet.</summary>
    public LogIndex LogEnd { get; init; }

    /// <summary>Gets the number of other members that this member is connected to.</summary>
    public int Bonds { get; init; }

    /// <summary>
    /// Gets the id that is derived from the collection's name, or null if the group is not a collection.
    /// </summary>
    public StoreId? Store { get; init; }

    /// <summary>
    /// Gets the number of items in the collection on this node, or null if the group is not a collection.
    /// </summary>
    public long? Items { get; init; }

    /// <summary>
    /// Gets a human-readable explanation of why the group has too few voters to elect a leader. Null if the group has enough voters, or if
    /// the node does not report an explanation.
    /// </summary>
    public string? MissingVoters { get; init; }

    /// <summary>
    /// The voter set and disk statistics. Null if the group has no voter set and is not persisted, or if the node does not report this
    /// information.
    /// </summary>
    internal PersistenceStatus? Persistence { get; init; }
}
