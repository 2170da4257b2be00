using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>The kinds of stream events reported to the application.</summary>
internal enum StreamEventKind : byte
{
    /// <summary>The peer opened the stream, possibly implicitly by using a higher id. Raised in ascending order per stream type.</summary>
    Opened,

    /// <summary>Data or the end of the stream can be read. Not raised again until all available data has been read.</summary>
    Readable,

    /// <summary>A partially accepted write can continue.</summary>
    Writable,

    /// <summary>All written data has been acknowledged. Raised only if requested with <see cref="StreamSet.NotifyWhenAcknowledged"/>.</summary>
    AllAcknowledged,

    /// <summary>
    /// The peer sent STOP_SENDING with <see cref="StreamEvent.Code"/>; the stream was reset with the same code.
    /// </summary>
    SendStopped,

    /// <summary>The peer reset the stream with <see cref="StreamEvent.Code"/>; unread data was discarded.</summary>
    ResetReceived,

    /// <summary>Both halves are closed and consumed, and the stream has been removed.</summary>
    Finished,

    /// <summary>
    /// The peer raised its stream limit after <see cref="StreamSet.TryOpen"/> failed. The event's id holds only the direction bit of a
    /// stream id: 0 for bidirectional and 2 for unidirectional streams.
    /// </summary>
    StreamsAvailable,
}

/// <summary>One event of a stream.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamEvent(StreamEventKind Kind, StreamId Id, ulong Code = 0);
