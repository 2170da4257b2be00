using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using Mosaik.Discovery.Signatures;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>A node's signed leave notification.</summary>
/// <remarks>
/// The wire format is: peer id (32 bytes), last version, timestamp (RFC 3339 string) and signature (64 bytes). The signature covers a hash
/// of the peer id and three big-endian 64-bit integers: the version's start time, its update time, and the timestamp in milliseconds. The
/// timestamp string may have sub-millisecond precision, so it is stored as received.
/// </remarks>
/// <param name="PeerId">The leaving node.</param>
/// <param name="LastVersion">The last version of its entry.</param>
/// <param name="Timestamp">The departure time as encoded on the wire.</param>
/// <param name="TimestampMs">The departure time, rounded down to milliseconds since the Unix epoch.</param>
/// <param name="Signature">The signature of the node.</param>
internal sealed record Departure(
    PeerId PeerId, PeerVersion LastVersion, string Timestamp, long TimestampMs, Signature Signature)
{
    /// <summary>Signs a departure. The timestamp is written with three fractional digits or none.</summary>
    public static Departure Sign(SecretKey secretKey, PeerVersion lastVersion, DateTimeOffset now)
    {
        var milliseconds = now.ToUnixTimeMilliseconds();
        var truncatedTime = DateTimeOffset.FromUnixTimeMilliseconds(milliseconds);
        var format = milliseconds % 1000 == 0 ? "yyyy-MM-dd'T'HH:mm:ss'Z'" : "yyyy-MM-dd'T'HH:mm:ss.fff'Z'";
        return Sign(secretKey, lastVersion, truncatedTime.ToString(format, CultureInfo.InvariantCulture), milliseconds);
    }

    internal static Departure Sign(SecretKey secretKey, PeerVersion lastVersion, string timestamp, long timestampMs)
    {
        var id = secretKey.PeerId;
        return new Departure(id, lastVersion, timestamp, timestampMs, secretKey.Sign(ComputeDigest(id, lastVersion, timestampMs).AsSpan()));
    }

    public static UniqueId ComputeDigest(PeerId peerId, PeerVersion lastVersion, long timestampMs)
    {
        Span<byte> message = stackalloc byte[PeerId.Length + (3 * sizeof(long))];
        peerId.CopyTo(message);
        BinaryPrimitives.WriteInt64BigEndian(message[PeerId.Length..], lastVersion.Start);
        BinaryPrimitives.WriteInt64BigEndian(message[(PeerId.Length + sizeof(long))..], lastVersion.Update);
        BinaryPrimitives.WriteInt64BigEndian(message[(PeerId.Length + (2 * sizeof(long)))..], timestampMs);
        return UniqueId.Hash(message);
    }

    public bool Verify(SignatureVerifier verifier) =>
        verifier.Verify(PeerId, ComputeDigest(PeerId, LastVersion, TimestampMs), Signature);

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteRaw(PeerId.AsSpan());
        LastVersion.Write(ref writer);
        writer.WriteString(Timestamp);
        Signature.CopyTo(writer.Take(Signature.Length));
    }

    /// <summary>Parses a departure without verifying its signature.</summary>
    public static bool TryRead(ref PostcardReader reader, out Departure? departure)
    {
        departure = null;
        if (!reader.TryReadRaw(PeerId.Length, out var id)
            || !PeerVersion.TryRead(ref reader, out var version))
        {
            return false;
        }
        var start = reader.Position;
        if (!reader.TryReadTimestamp(out var timestamp))
            return false;
        var timestampReader = new PostcardReader(reader.Slice(start, reader.Position));
        timestampReader.TryReadBytes(out var timestampBytes); // cannot fail: parsed above
        if (timestampBytes.Length > MaxTimestampLength)
            return reader.Fail(PostcardError.TooLarge, start);
        if (!reader.TryReadRaw(Signature.Length, out var signature))
            return false;
        departure = new Departure(
            PeerId.FromRawUnchecked(id), // validated by the signature check, which precedes any use
            version,
            Encoding.ASCII.GetString(timestampBytes),
            timestamp.ToUnixTimeMilliseconds(),
            Signature.FromRaw(signature));
        return true;
    }

    /// <summary>The maximum length of a received timestamp string. Any RFC 3339 time with nanoseconds and an offset fits.</summary>
    private const int MaxTimestampLength = 64;
}
