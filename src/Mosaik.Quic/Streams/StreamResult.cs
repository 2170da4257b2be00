using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>The status of one direction of a stream after a read or a write.</summary>
internal enum StreamStatus : byte
{
    /// <summary>Still open. An empty read is followed by a Readable event, and a partial write by a Writable event.</summary>
    Open,

    /// <summary>This read reached the end of the stream.</summary>
    Finished,

    /// <summary>The peer sent RESET_STREAM or STOP_SENDING with <see cref="StreamResult.Code"/>.</summary>
    Aborted,

    /// <summary>Already closed: it was closed locally, an earlier read reported the end, or the stream was removed.</summary>
    Ended,

    /// <summary>The write failed because the connection is closed.</summary>
    ConnectionEnded,
}

/// <summary>The status and byte count of a read or a write.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamResult(StreamStatus Status, int Count = 0, ulong Code = 0);
