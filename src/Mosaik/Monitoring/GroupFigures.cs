using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>A member of a group. A collection is a group too, and has <see cref="Items"/>.</summary>
public sealed record GroupFigures
{
    /// <summary>The group.</summary>
    public required GroupId Id { get; init; }

    /// <summary>The type of its machine, or the collection with its types, as the node's program calls them.</summary>
    public string Machine { get; init; } = "";

    /// <summary>What this member is.</summary>
    public GroupRole Role { get; init; }

    /// <summary>Whether it leads, or follows a leader with a verified log.</summary>
    public bool IsOnline { get; init; }

    /// <summary>The leader that it knows.</summary>
    public PeerId? Leader { get; init; }

    /// <summary>What is committed and applied here.</summary>
    public LogIndex Committed { get; init; }

    /// <summary>The end of this member's log.</summary>
    public LogIndex LogEnd { get; init; }

    /// <summary>How many other members it is connected with.</summary>
    public int Bonds { get; init; }

    /// <summary>The collection's name, for those who know the text that it was made from; null for other groups.</summary>
    public StoreId? Store { get; init; }

    /// <summary>How many items the collection has on this node; null for other groups.</summary>
    public long? Items { get; init; }

    /// <summary>
    /// Why too few voters are there to elect a leader, as a clause for people. Null when there are enough, or the node does not tell.
    /// </summary>
    public string? MissingVoters { get; init; }

    /// <summary>Null where it has neither voters nor a folder, or the node does not tell.</summary>
    internal KeepingFigures? Keeping { get; init; }
}
