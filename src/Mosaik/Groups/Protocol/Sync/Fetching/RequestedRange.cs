using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync.Fetching;

/// <summary>
/// A requested range of log entries or snapshot items. It is either in flight, or buffered until all earlier ranges have arrived.
/// </summary>
internal sealed class RequestedRange<TContent>(PeerId source, ulong start, ulong end, TimeSpan requestedAt)
{
    public PeerId Source => source;

    public TimeSpan RequestedAt => requestedAt;

    public ulong Start => start;

    /// <summary>The exclusive end. A partial response lowers it.</summary>
    public ulong End { get; private set; } = end;

    [MemberNotNullWhen(true, nameof(Content))]
    public bool HasArrived { get; private set; }

    public TContent? Content { get; private set; }

    public void Complete(TContent content, ulong end)
    {
        (Content, End) = (content, end);
        HasArrived = true;
    }
}
