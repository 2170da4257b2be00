using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// The key of a network, and the two messages by which the ends of a connection prove it (docs/protocol/links.md#the-network-key). While
/// the key is being changed there are two.
/// </summary>
internal sealed class NetworkKey
{
    /// <summary>Whoever has got a proof can try keys against it at leisure: a short one does not last.</summary>
    public const int FewestCharacters = 16;

    /// <summary>Bytes of the mark with which an offer begins.</summary>
    public const int MarkLength = sizeof(uint);

    /// <summary>Bytes of a proof, which is all that an answer has.</summary>
    public const int ProofLength = HMACSHA256.HashSizeInBytes;

    /// <summary>Bytes of the dialler's message.</summary>
    public const int OfferLength = MarkLength + (Places * ProofLength);

    /// <summary>Bytes that are taken from the exporter of a connection.</summary>
    public const int ExportedLength = 32;

    // A node without a key reads it as the length of a frame, and refuses at once.
    private const uint Mark = uint.MaxValue;
    private const int Places = 2;

    private readonly byte[][] _keys;

    /// <exception cref="FormatException">A text is no key.</exception>
    public NetworkKey(string key, string? previous) => _keys = [Derive(key), Derive(previous ?? key)];

    /// <summary>Of the exporter.</summary>
    public static ReadOnlySpan<byte> Label => "mosaik.net/key/1"u8;

    /// <summary>The text that is meant.</summary>
    /// <exception cref="FormatException">It cannot be meant, or is too short. The message does not show it.</exception>
    public static string Read(string text) => SettingText.Read(text) is { Length: >= FewestCharacters } key
        ? key
        : throw new FormatException(
            $"A network key must have at least {FewestCharacters} characters and be hard to guess. Generate one with "
            + "'openssl rand -hex 32'.");

    /// <summary>Whether the first bytes of a stream are those of an offer.</summary>
    public static bool IsMark(ReadOnlySpan<byte> first) => BinaryPrimitives.ReadUInt32BigEndian(first) == Mark;

    /// <summary>What proofs are bound to: they are good for one connection between these two nodes.</summary>
    public static byte[] Binding(ReadOnlySpan<byte> exported, PeerId dialler, PeerId acceptor) =>
        [.. exported, .. dialler.AsSpan(), .. acceptor.AsSpan()];

    /// <summary>The dialler's message.</summary>
    public byte[] Offer(ReadOnlySpan<byte> binding)
    {
        var offer = new byte[OfferLength];
        BinaryPrimitives.WriteUInt32BigEndian(offer, Mark);
        for (var place = 0; place < Places; place++)
            Proof(_keys[place], (byte)place, binding).CopyTo(offer, MarkLength + (place * ProofLength));
        return offer;
    }

    /// <summary>The acceptor's message; null if the offer proves none of its keys.</summary>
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

    /// <summary>Whether the acceptor has proved one of the keys.</summary>
    public bool Accepts(ReadOnlySpan<byte> binding, ReadOnlySpan<byte> answer) =>
        CryptographicOperations.FixedTimeEquals(answer, Proof(_keys[0], Places, binding))
        || CryptographicOperations.FixedTimeEquals(answer, Proof(_keys[1], Places, binding));

    private static byte[] Derive(string text) => HMACSHA256.HashData(Label, Encoding.UTF8.GetBytes(Read(text)));

    // Each place has a number of its own, so that a proof that is sent back is none.
    private static byte[] Proof(byte[] key, byte place, ReadOnlySpan<byte> binding) => HMACSHA256.HashData(key, (byte[])[place, .. binding]);
}
