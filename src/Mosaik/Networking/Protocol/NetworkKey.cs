using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// The pre-shared network key, and the two messages (offer and response) with which both sides of a connection prove that they have it
/// (docs/protocol/links.md#the-network-key). During key rotation, the previous key is also valid.
/// </summary>
/// <remarks>
/// A proof is an HMAC over a slot number and the channel binding. The client's offer is a fixed marker followed by two proofs: slot 0 for
/// the current key and slot 1 for the previous key. The server responds with one proof, in slot 2, for the key that matched. The distinct
/// slot numbers prevent reflection attacks.
/// </remarks>
internal sealed class NetworkKey
{
    /// <summary>The minimum key length. Anyone who obtains a proof can brute-force a short key offline.</summary>
    public const int MinLength = 16;

    /// <summary>The length in bytes of the marker that starts an offer.</summary>
    public const int MarkerLength = sizeof(uint);

    /// <summary>The length in bytes of a proof. A response consists of one proof.</summary>
    public const int ProofLength = HMACSHA256.HashSizeInBytes;

    /// <summary>The length in bytes of the client's offer.</summary>
    public const int OfferLength = MarkerLength + (KeySlotCount * ProofLength);

    /// <summary>The number of bytes obtained from the connection's TLS exporter.</summary>
    public const int KeyingMaterialLength = 32;

    // A node without a key reads the marker as an oversized frame length, and rejects the connection immediately.
    private const uint Marker = uint.MaxValue;
    private const int KeySlotCount = 2;
    private const byte ResponseSlot = KeySlotCount;

    private readonly byte[][] _keys;

    /// <exception cref="FormatException">A key is invalid.</exception>
    public NetworkKey(string key, string? previousKey) => _keys = [DeriveKey(key), DeriveKey(previousKey ?? key)];

    public static ReadOnlySpan<byte> ExporterLabel => "mosaik.net/key/1"u8;

    /// <summary>Normalizes and validates a configured key.</summary>
    /// <exception cref="FormatException">The key is malformed or too short. The message does not contain the key.</exception>
    public static string Parse(string text) => SettingText.Read(text) is { Length: >= MinLength } key
        ? key
        : throw new FormatException(
            $"A network key must have at least {MinLength} characters and be hard to guess. Generate one with "
            + "'openssl rand -hex 32'.");

    public static bool StartsWithMarker(ReadOnlySpan<byte> prefix) => BinaryPrimitives.ReadUInt32BigEndian(prefix) == Marker;

    /// <summary>Builds the channel binding, which makes proofs valid only for one connection between these two nodes.</summary>
    public static byte[] CreateBinding(ReadOnlySpan<byte> keyingMaterial, PeerId client, PeerId server) =>
        [.. keyingMaterial, .. client.AsSpan(), .. server.AsSpan()];

    /// <summary>
    /// Returns the ids from which a network's DHT and mDNS records are derived (docs/protocol/discovery.md#records-of-a-network-with-a-key).
    /// A node publishes under the first id, and reads under all. Nodes of release 0.3 publish under the network's own id, which comes last.
    /// </summary>
    public static NetworkId[] GetRecordIds(NetworkId network, NetworkKey? key) =>
    [
        .. (key?._keys ?? []).Select(secret => NetworkId.FromRaw(HMACSHA256.HashData(secret, (byte[])[.. "mosaik.net/records/1"u8, .. network.AsSpan()]))).Distinct(),
        network,
    ];

    public byte[] CreateOffer(ReadOnlySpan<byte> binding)
    {
        var offer = new byte[OfferLength];
        BinaryPrimitives.WriteUInt32BigEndian(offer, Marker);
        for (var slot = 0; slot < KeySlotCount; slot++)
            ComputeProof(_keys[slot], (byte)slot, binding).CopyTo(offer, MarkerLength + (slot * ProofLength));
        return offer;
    }

    /// <summary>Creates the server's response, or returns null if the offer matches none of the keys.</summary>
    public byte[]? CreateResponse(ReadOnlySpan<byte> binding, ReadOnlySpan<byte> offer)
    {
        foreach (var key in _keys)
        {
            for (var slot = 0; slot < KeySlotCount; slot++)
            {
                var offeredProof = offer.Slice(MarkerLength + (slot * ProofLength), ProofLength);
                if (CryptographicOperations.FixedTimeEquals(offeredProof, ComputeProof(key, (byte)slot, binding)))
                    return ComputeProof(key, ResponseSlot, binding);
            }
        }

        return null;
    }

    /// <summary>Returns whether the server's response matches one of the keys.</summary>
    public bool VerifyResponse(ReadOnlySpan<byte> binding, ReadOnlySpan<byte> response) =>
        CryptographicOperations.FixedTimeEquals(response, ComputeProof(_keys[0], ResponseSlot, binding))
        || CryptographicOperations.FixedTimeEquals(response, ComputeProof(_keys[1], ResponseSlot, binding));

    private static byte[] DeriveKey(string text) => HMACSHA256.HashData(ExporterLabel, Encoding.UTF8.GetBytes(Parse(text)));

    private static byte[] ComputeProof(byte[] key, byte slot, ReadOnlySpan<byte> binding) => HMACSHA256.HashData(key, (byte[])[slot, .. binding]);
}
