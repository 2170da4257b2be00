using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The first message of each side of a subscription: the network id and the stream id (64 bytes), optionally followed by extensions such as
/// the consumer's filter or the producer's confirmation of it (<see cref="CriteriaCodec"/>). Unknown trailing bytes are ignored.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StreamHandshake(NetworkId Network, StreamId Stream)
{
    /// <summary>Encoded size without an extension.</summary>
    public const int Size = 2 * UniqueId.Length;

    /// <summary>
    /// A producer extension: the producer buffers messages for a slow consumer and applies backpressure as configured. Rust producers omit
    /// it, so the consumer must keep reading from them.
    /// </summary>
    public static ReadOnlySpan<byte> BackpressureMarker => "keep\x01"u8;

    /// <summary>
    /// A producer extension that follows <see cref="BackpressureMarker"/>: the producer accepts progress reports. These are empty frames that
    /// a slow consumer sends to show that its application is still reading.
    /// </summary>
    public static ReadOnlySpan<byte> ProgressReportsMarker => "took\x01"u8;

    /// <summary>
    /// A broadcast listener extension: the listener tolerates skipped sequence numbers, so messages for other nodes can be omitted.
    /// </summary>
    public static ReadOnlySpan<byte> AddressingMarker => "addr\x01"u8;

    /// <summary>Encodes the two ids, followed by the extension bytes.</summary>
    public byte[] Encode(ReadOnlySpan<byte> extension = default) => [.. Network.AsSpan(), .. Stream.AsSpan(), .. extension];

    /// <summary>Consumes a marker if the extension bytes start with it.</summary>
    public static bool TryConsumeMarker(ref ReadOnlySpan<byte> extension, ReadOnlySpan<byte> marker)
    {
        if (!extension.StartsWith(marker))
            return false;
        extension = extension[marker.Length..];
        return true;
    }

    /// <summary>Decodes a handshake. Returns false if the payload is too short to contain the two ids.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> payload, out StreamHandshake handshake)
    {
        if (payload.Length < Size)
        {
            handshake = default;
            return false;
        }

        handshake = new StreamHandshake(
            (NetworkId)UniqueId.FromRaw(payload[..UniqueId.Length]),
            (StreamId)UniqueId.FromRaw(payload[UniqueId.Length..Size]));
        return true;
    }
}
