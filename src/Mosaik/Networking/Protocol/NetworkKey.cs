using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// The pre-shared network key, and the two messages (offer and answer) with which both sides of a connection prove that they have it
/// (docs/protocol/links.md#the-network-key). During key rotation, the previous key is also valid.
/// </summary>
internal sealed class NetworkKey
{
    /// <summary>The minimum key length. Anyone who obtains a proof can brute-force a short key offline.</summary>
    public const int FewestCharacters = 16;

    /// <summary>The length in bytes of the marker that starts an offer.</summary>
    public const int MarkLength = sizeof(uint);

    /// <summary>The length in bytes of a proof. An answer consists of one proof.</summary>
    public const int ProofLength = HMACSHA256.HashSizeInBytes;

    /// <summary>The length in bytes of the client's offer.</summary>
    public const int OfferLength = MarkLength + (Places * ProofLength);

    /// <summary>The number of bytes obtained from the connection's TLS exporter.</summary>
    public const int ExportedLength = 32;

    // A node without a key reads the marker as an oversized frame length, and rejects the connection immediately.
    private const uint Mark = uint.MaxValue;
    private const int Places = 2;

    private readonly byte[][] _keys;

    /// <exception cref="FormatException">A key is invalid.</exception>
    public NetworkKey(string key, string? previous) => _keys = [Derive(key), Derive(previous ?? key)];

    /// <summary>The TLS exporter label.</summary>
    public static ReadOnlySpan<byte> Label => "mosaik.net/key/1"u8;

    /// <summary>Normalizes and validates a configured key.</summary>
    /// <exception cref="FormatException">The key is malformed or too short. The message does not contain the key.</exception>
    public static string Read(string text) => SettingText.Read(text) is { Length: >= FewestCharacters } key
        ? key
        : throw new FormatException(
            $"A network key must have at least {FewestCharacters} characters and be hard to guess. Generate one with "
            + "'openssl rand -hex 32'.");

    /// <summary>Returns whether a stream starts with the offer marker.</summary>
    public static bool IsMark(ReadOnlySpan<byte> first) => BinaryPrimitives.ReadUInt32BigEndian(first) == Mark;

    /// <summary>Builds the channel binding, which makes proofs valid only for one connection between these two nodes.</summary>
    public static byte[] Binding(ReadOnlySpan<byte> exported, PeerId dialler, PeerId acceptor) =>
        [.. exported, .. dialler.AsSpan(), .. acceptor.AsSpan()];

    /// <summary>Creates the client's offer.</summary>
    public byte[] Offer(ReadOnlySpan<byte> binding)
    {
        var offer = new byte[OfferLength];
        BinaryPrimitives.WriteUInt32BigEndian(offer, Mark);
        for (var place = 0; place < Places; place++)
            Proof(_keys[place], (byte)place, binding).CopyTo(offer, MarkLength + (place * ProofLength));
        return offer;
    }

    /// <summary>Creates the server's answer, or returns null if the offer matches none of the keys.</summary>
    public byte[]? Answer(ReadOnlySpan<byte> binding, ReadOnlySpan<byte> offer)
    {
        foreach (var key in _keys)
        {
            for (var place = 0; place < Places; place++)
            {
                var offered = offer.Slice(MarkLength + (place * ProofLength), ProofLength);
                if (CryptographicOperations.FixedTimeEquals(offered, Proof(key, (byte)place, binding)))
                    return Proof(key, Places, binding);
            }
        }

        return null;
    }

    /// <summary>Returns whether the server's answer matches one of the keys.</summary>
    public bool Accepts(ReadOnlySpan<byte> binding, ReadOnlySpan<byte> answer) =>
        CryptographicOperations.FixedTimeEquals(answer, Proof(_keys[0], Places, binding))
        || CryptographicOperations.FixedTimeEquals(answer, Proof(_keys[1], Places, binding));

    private static byte[] Derive(string text) => HMACSHA256.HashData(Label, Encoding.UTF8.GetBytes(Read(text)));

    // Each proof includes a distinct slot number, which prevents reflection attacks.
    private static byte[] Proof(byte[] key, byte place, ReadOnlySpan<byte> binding) => HMACSHA256.HashData(key, (byte[])[place, .. binding]);
}
