using Mosaik.Quic.Crypto;

namespace Mosaik.Relay.Protocol;

/// <summary>The client's part of the authentication (docs/protocol/relay.md#authentication).</summary>
/// <param name="key">The key of the node.</param>
internal sealed class RelayClientHandshake(Ed25519SigningKey key)
{
    private bool _isChallenged;

    /// <summary>Whether the relay admitted the node; null until it has decided.</summary>
    public bool? IsAdmitted { get; private set; }

    /// <summary>The relay's reason for the rejection, or a description of its protocol violation.</summary>
    public string? Problem { get; private set; }

    /// <summary>Handles a message from the relay.</summary>
    /// <returns>The frame to send in reply, if any.</returns>
    public byte[]? Receive(ReadOnlySpan<byte> message)
    {
        if (!RelayFrame.TryRead(message, out var frame))
            return Fail("it sent a malformed frame");
        switch (frame.Type)
        {
            case RelayFrameType.ServerChallenge when !_isChallenged:
                _isChallenged = true;
                return RelayAuthentication.CreateResponse(key, frame.Payload[..RelayFrame.ChallengeLength]);
            case RelayFrameType.ServerConfirmsAuth when _isChallenged:
                IsAdmitted = true;
                return null;
            case RelayFrameType.ServerDeniesAuth:
                IsAdmitted = false;
                Problem = frame.Text;
                return null;
            case RelayFrameType.Unknown or RelayFrameType.Health or RelayFrameType.Status:
                return null;
            default:
                return Fail($"it sent an unexpected {frame.Type} frame during authentication");
        }
    }

    private byte[]? Fail(string problem)
    {
        Problem = problem;
        return null;
    }
}
