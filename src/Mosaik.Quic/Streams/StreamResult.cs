using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>The status of one direction of a stream after a read or a write.</summary>
internal enum StreamStatus : byte
{
    /// <summary>
    /// The stream is still open. If a read returned no data, a Readable event follows later. If a write was partial, a Writable event
    /// follows later.
    /// </summary>
    Open,

    /// <summary>This read reached the end of the stream.</summary>
    Finished,

    /// <summary>The peer sent RESET_STREAM or STOP_SENDING with <see cref="StreamResult.Code"/>.</summary>
    Aborted,

    /// <summary>
    /// This direction was already closed: by a local call, by an earlier read that reached the end, or by the stream's removal.
    /// </summary>
    AlreadyClosed,

    /// <summary>The write failed because the connection is closed.</summary>
    ConnectionClosed,
}

/// <summary>The status and byte count of a read or a write.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamResult(StreamStatus Status, int Count = 0, ulong Code = 0);
