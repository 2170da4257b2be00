using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Where one direction of a stream stands after a read or a write.</summary>
internal enum StreamStatus : byte
{
    /// <summary>It goes on. After a read of nothing a Readable event follows, after a write of less than all a Writable event.</summary>
    Open,

    /// <summary>This read has reached the end.</summary>
    Finished,

    /// <summary>The peer has reset it, or asked us to stop, with <see cref="StreamResult.Code"/>.</summary>
    Aborted,

    /// <summary>It was over before: we have ended it, an earlier read has told its end, or the stream is forgotten.</summary>
    Ended,

    /// <summary>Nothing can be written, since the connection has ended.</summary>
    ConnectionEnded,
}

/// <summary>What came of a read or a write, and how many bytes it moved.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamResult(StreamStatus Status, int Count = 0, ulong Code = 0);
