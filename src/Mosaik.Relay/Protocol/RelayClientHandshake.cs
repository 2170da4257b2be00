using Mosaik.Quic.Crypto;

namespace Mosaik.Relay.Protocol;

/// <summary>The client's part of the authentication (docs/protocol/relay.md#authentication).</summary>
/// <param name="key">The key of the node.</param>
internal sealed class RelayClientHandshake(Ed25519SigningKey key)
{
    private bool _isChallenged;

    /// <summary>What the relay has decided; null until it has.</summary>
    public bool? IsAdmitted { get; private set; }

    /// <summary>Why the relay refuses the node, or what is wrong with its answers.</summary>
    public string? Problem { get; private set; }

    /// <summary>Takes a message of the relay.</summary>
    /// <returns>What to answer, if anything.</returns>
    public byte[]? Receive(ReadOnlySpan<byte> message)
    {
        if (!RelayFrame.TryRead(message, out var frame))
            return Fail("it sent a malformed frame");
        switch (frame.Type)
        {
            case RelayFrameType.ServerChallenge when !_isChallenged:
                _isChallenged = true;
                return RelayAuthentication.Answer(key, frame.Payload[..RelayFrame.ChallengeLength]);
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
