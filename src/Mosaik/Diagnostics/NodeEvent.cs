using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>A structured event that a node has observed. Monitoring clients, such as <c>mosaik events</c>, format it as text.</summary>
/// <param name="Kind">The kind of event, which determines the meaning of the other properties.</param>
/// <param name="Peer">The node that the event is about.</param>
internal sealed record NodeEvent(NodeEventKind Kind, PeerId? Peer = null)
{
    /// <summary>The value of <see cref="Number"/> in a <see cref="NodeEventKind.GroupEnded"/> event if the process ran out of memory.</summary>
    public const int OutOfMemory = 256;

    /// <summary>The sequence number among the node's events, starting at 1.</summary>
    public ulong Sequence { get; init; }

    /// <summary>The node's uptime at the time of the event.</summary>
    public TimeSpan At { get; init; }

    /// <summary>The name of <see cref="Peer"/>, or empty if it is unknown.</summary>
    public string PeerName { get; init; } = "";

    /// <summary>A second node, such as the previous leader.</summary>
    public PeerId? OtherPeer { get; init; }

    /// <summary>The affected group or stream.</summary>
    public UniqueId? Subject { get; init; }

    /// <summary>The name of <see cref="Subject"/>, or empty if it is unknown or secret.</summary>
    public string SubjectName { get; init; } = "";

    /// <summary>A numeric detail, whose meaning is documented for each <see cref="NodeEventKind"/>.</summary>
    public long Number { get; init; }

    /// <summary>Additional detail, which never contains application data or a file path.</summary>
    public string Text { get; init; } = "";
}
