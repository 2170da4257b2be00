using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>Evidence that a group exists on a peer or in the local data directory.</summary>
/// <param name="Id">The group.</param>
/// <param name="Safety">The group's safety mode. Null for <see cref="Safety.Strict"/>, because peers do not announce its voter list.</param>
/// <param name="Flags">The state of the group on the holder, which is the node where the group was found.</param>
internal sealed record DiscoveredGroup(GroupId Id, Safety? Safety, GroupStateFlags Flags)
{
    /// <summary>The node that holds the group; null for the local data directory.</summary>
    public PeerId? Peer { get; init; }

    /// <summary>The kind of group or collection and its data types. Empty if the holder has not announced them.</summary>
    public string Description { get; init; } = "";

    /// <summary>
    /// The last position of a log that the holder stored in Available mode and offers as this group's initial state; otherwise null.
    /// </summary>
    public LogCursor? Seed { get; init; }

    public bool HasFlags(GroupStateFlags flags) => (Flags & flags) == flags;
}

/// <summary>The state of a group on the node that holds it. The values up to <see cref="Closed"/> are announced to peers.</summary>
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

    /// <summary>The holder allows this group to coexist with groups that have the same name but different settings.</summary>
    AllowsEmptyStart = 16,

    /// <summary>The holder has the group's data but is not participating, so its peer entry does not list the group.</summary>
    Suspended = 32,

    /// <summary>The holder's application does not have the group open. This flag is always combined with <see cref="Suspended"/>.</summary>
    Closed = 256,

    /// <summary>The peer lists the group's id without announcing its settings, as earlier releases and Rust nodes do.</summary>
    Inferred = 512,

    /// <summary>The directory was converted from the same group in Available mode.</summary>
    Converted = 1024,
}
