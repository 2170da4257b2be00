using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>The server side of the relay authentication handshake (docs/protocol/relay.md#authentication).</summary>
internal sealed class RelayServerHandshake
{
    private readonly byte[] _challenge = new byte[RelayFrame.ChallengeLength];
    private readonly Func<RelayId, bool> _isAllowed;

    /// <summary>Generates a random challenge.</summary>
    /// <param name="random">The source of the challenge.</param>
    /// <param name="isAllowed">Returns whether a node may use the relay.</param>
    public RelayServerHandshake(RandomSource random, Func<RelayId, bool> isAllowed)
    {
        random.Fill(_challenge);
        _isAllowed = isAllowed;
    }

    /// <summary>The first frame of the connection.</summary>
    public byte[] ChallengeFrame => RelayFrameWriter.EncodeChallenge(_challenge);

    /// <summary>The id of the admitted client, or null if it was rejected.</summary>
    public RelayId? ClientId { get; private set; }

    /// <summary>Verifies the client's response to the challenge.</summary>
    /// <returns>The rejection frame, or null if the client is admitted. <see cref="RelayServerCore.Add"/> sends the confirmation.</returns>
    public byte[]? Receive(ReadOnlySpan<byte> message)
    {
        if (!RelayFrame.TryRead(message, out var frame) || !RelayAuthentication.Verify(_challenge, frame))
            return RelayFrameWriter.EncodeAuthDenial("signature invalid");
        var client = RelayId.FromBytes(frame.Id);
        if (!_isAllowed(client))
            return RelayFrameWriter.EncodeAuthDenial("not authorized");
        ClientId = client;
        return null;
    }
}
