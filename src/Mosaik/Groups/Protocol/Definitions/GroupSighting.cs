using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>Evidence that a group exists on a peer or in the local data directory.</summary>
/// <param name="Id">The group.</param>
/// <param name="Safety">The safety mode that its id is derived from; null for <see cref="Safety.Strict"/>, whose voters are not announced.</param>
/// <param name="Facts">The state of the group on the node that holds it.</param>
internal sealed record GroupSighting(GroupId Id, Safety? Safety, SightingFacts Facts)
{
    /// <summary>The node that holds the group; null for the local data directory.</summary>
    public PeerId? Peer { get; init; }

    /// <summary>The kind and the types; empty if the holder has not announced them.</summary>
    public string Description { get; init; } = "";

    /// <summary>The last position of the holder's stored Available log, if it offers that log as the group's initial state.</summary>
    public LogCursor? Seed { get; init; }

    /// <summary>Whether all of the given flags are set.</summary>
    public bool Has(SightingFacts facts) => (Facts & facts) == facts;
}

/// <summary>The state of a group on the node that holds it. The values up to <see cref="Closed"/> are announced to peers.</summary>
[Flags]
internal enum SightingFacts
{
    /// <summary>The holder has only opened the group.</summary>
    None = 0,

    /// <summary>The group has had a leader.</summary>
    Bootstrapped = 1,

    /// <summary>The holder has log entries of the group on its disk.</summary>
    Stored = 2,

    /// <summary>The holder can vote.</summary>
    Voter = 4,

    /// <summary>The holder is still reading its data directory, so the other flags may be incomplete.</summary>
    Opening = 8,

    /// <summary>The holder accepts other definitions of the name.</summary>
    AllowsEmptyStart = 16,

    /// <summary>The holder keeps the group's data but does not take part, so its peer entry does not list the group.</summary>
    Suspended = 32,

    /// <summary>The application on the holder does not have the group open. It is combined with <see cref="Suspended"/>.</summary>
    Closed = 256,

    /// <summary>The peer lists the group without announcing a definition, as earlier releases and Rust nodes do.</summary>
    Inferred = 512,

    /// <summary>The directory was converted from the same group in Available mode.</summary>
    Converted = 1024,
}
