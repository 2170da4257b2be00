using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>An event as the node knows it that saw it. Who shows it finds the words.</summary>
/// <param name="Kind">Says what the other members mean.</param>
/// <param name="Peer">The node that it is about.</param>
internal sealed record Happening(HappeningKind Kind, PeerId? Peer = null)
{
    /// <summary>Its place among the events of the node, from 1.</summary>
    public ulong Serial { get; init; }

    /// <summary>When, by the node's uptime.</summary>
    public TimeSpan At { get; init; }

    /// <summary>What the node calls <see cref="Peer"/>; empty = it does not know.</summary>
    public string PeerName { get; init; } = "";

    /// <summary>A second node.</summary>
    public PeerId? Other { get; init; }

    /// <summary>The group or the stream.</summary>
    public UniqueId? Subject { get; init; }

    /// <summary>Its name; empty = not known, or not told.</summary>
    public string SubjectName { get; init; } = "";

    public long Number { get; init; }

    /// <summary>Never content, and no path.</summary>
    public string Text { get; init; } = "";
}
