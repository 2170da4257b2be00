using Mosaik.Quic.Crypto;

namespace Mosaik.Relay.Protocol;

/// <summary>The client side of the relay authentication handshake (docs/protocol/relay.md#authentication).</summary>
/// <param name="key">The node's identity key.</param>
internal sealed class RelayClientHandshake(Ed25519SigningKey key)
{
    private bool _hasReceivedChallenge;

    /// <summary>
    /// True if the relay admitted the node, and false if it rejected the node. Null while the handshake is pending, and after a protocol
    /// violation.
    /// </summary>
    public bool? IsAdmitted { get; private set; }

    /// <summary>Why the handshake failed: the reason that the relay gave, or the protocol violation that the relay committed.</summary>
    public string? FailureReason { get; private set; }

    /// <summary>Handles a message from the relay.</summary>
    /// <returns>The frame to send in reply, if any.</returns>
    public byte[]? Receive(ReadOnlySpan<byte> message)
    {
        if (!RelayFrame.TryRead(message, out var frame))
            return Fail("it sent a malformed frame");
        switch (frame.Type)
        {
            case RelayFrameType.ServerChallenge when !_hasReceivedChallenge:
                _hasReceivedChallenge = true;
                return RelayAuthentication.CreateResponse(key, frame.Payload[..RelayFrame.ChallengeLength]);
            case RelayFrameType.ServerConfirmsAuth when _hasReceivedChallenge:
                IsAdmitted = true;
                return null;
            case RelayFrameType.ServerDeniesAuth:
                IsAdmitted = false;
                FailureReason = frame.Text;
                return null;
            case RelayFrameType.Unknown or RelayFrameType.Health or RelayFrameType.Status:
                return null;
            default:
                return Fail($"it sent an unexpected {frame.Type} frame during authentication");
        }
    }

    private byte[]? Fail(string reason)
    {
        FailureReason = reason;
        return null;
    }
}
