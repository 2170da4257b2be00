using Mosaik.Quic.Crypto;
using Org.BouncyCastle.Crypto.Digests;
using Org.BouncyCastle.Crypto.Parameters;

namespace Mosaik.Relay.Protocol;

/// <summary>The challenge-response authentication of a client to a relay (docs/protocol/relay.md#authentication).</summary>
internal static class RelayAuthentication
{
    public const int SignatureLength = Ed25519Strict.SignatureLength;

    private const int DigestLength = 32;

    private static readonly byte[] Context = "iroh-relay handshake v1 challenge signature"u8.ToArray();

    /// <summary>Signs a challenge and returns the client's response frame.</summary>
    public static byte[] CreateResponse(Ed25519SigningKey key, ReadOnlySpan<byte> challenge)
    {
        Span<byte> message = stackalloc byte[DigestLength];
        Span<byte> signature = stackalloc byte[SignatureLength];
        DeriveMessage(challenge, message);
        key.Sign(message, signature);
        return RelayFrameWriter.EncodeClientAuth(key.PublicKey.Span, signature);
    }

    /// <summary>Whether the client's frame contains a valid signature for the challenge.</summary>
    public static bool Verify(ReadOnlySpan<byte> challenge, RelayFrame response)
    {
        Span<byte> message = stackalloc byte[DigestLength];
        DeriveMessage(challenge, message);
        return response.Type == RelayFrameType.ClientAuth && Ed25519Strict.Verify(response.Id, message, response.Payload);
    }

    /// <summary>
    /// Hashes a challenge into the message to sign. If the client signed the raw challenge, a malicious relay could obtain signatures for
    /// arbitrary data.
    /// </summary>
    public static void DeriveMessage(ReadOnlySpan<byte> challenge, Span<byte> message)
    {
        var digest = new Blake3Digest(DigestLength * 8);
        digest.Init(Blake3Parameters.Context(Context));
        digest.BlockUpdate(challenge);
        digest.DoFinal(message);
    }
}
