using System.Runtime.InteropServices;

namespace Mosaik.Streams.Driver;

/// <summary>A received message in the consumer's queue, with its payload size for statistics.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Delivery<T>(T Message, int Bytes)
{
    /// <summary>The minimum memory overhead of a message in bytes.</summary>
    private const int OverheadBytes = 64;

    /// <summary>Whether the message was queued beyond the queue's size limit, so that the producer does not disconnect a slow consumer.</summary>
    public bool IsReadAhead { get; init; }

    /// <summary>Whether the item has no message, and marks the place at which a read throws because messages were skipped.</summary>
    public bool IsSkipMarker { get; init; }

    /// <summary>The bytes charged against the read-ahead limit.</summary>
    public long ChargedBytes => Bytes + OverheadBytes;
}
