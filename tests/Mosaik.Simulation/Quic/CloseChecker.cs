using Mosaik.Quic;

namespace Mosaik.Simulation.Quic;

/// <summary>Checks why connections close. Both peers follow the protocol, so only an injected fault may close a connection early.</summary>
internal sealed class CloseChecker(QuicWorld world)
{
    // A keep-alive after 5 s and some probe timeouts.
    private static readonly TimeSpan FirstProbe = TimeSpan.FromSeconds(10);

    /// <summary>Throws if nothing in the scenario explains the close.</summary>
    public void Check(QuicEnd end, QuicCloseInfo info)
    {
        var conversation = end.Conversation;
        var peer = world.Nodes[end.IsServer ? conversation.Plan.Client : conversation.Plan.Server];
        var speaksOtherVersion = world.Nodes[conversation.Plan.Client].Plan.SpeaksOtherVersion;
        var problem = info.Kind switch
        {
            QuicCloseKind.Application => CheckApplicationClose(info, end.IsServer),
            QuicCloseKind.IdleTimeout => CheckIdle(end, peer),
            QuicCloseKind.HandshakeTimeout => conversation.Plan.IsFinal && !speaksOtherVersion
                ? "the handshake did not finish although nothing was lost" : null,
            QuicCloseKind.VersionNegotiation => !end.IsServer && (speaksOtherVersion || world.Loop.Faults[FaultKind.BitFlip] > 0)
                ? null : "versions were negotiated without need",
            QuicCloseKind.StatelessReset => CheckReset(conversation, peer, end.IsServer),
            QuicCloseKind.Transport when end.InjectedFault is { } offence =>
                info.Code == (ulong)offence.Error ? null : $"the answer to {offence.Name} is {offence.Error}",
            // A token is valid for only one client address and one run of the server.
            QuicCloseKind.Transport when info is { IsRemote: true, Code: (ulong)QuicError.InvalidToken }
                && !conversation.Plan.IsFinal => null,
            // A client without streams closes before the server has received its Finished message.
            QuicCloseKind.Transport when info is { IsRemote: true, Code: (ulong)QuicError.ApplicationError } && end.IsServer
                && conversation.TotalStreams == 0 => null,
            _ => "no fault explains it",
        };
        if (info.Kind == QuicCloseKind.VersionNegotiation)
            world.Loop.Faults.Count(FaultKind.VersionNegotiation);
        if (problem is not null)
            throw new InvariantViolationException("ends are explained", $"n{end.Node.Index} {(end.IsServer ? "server" : "client")}: {info}: {problem}");
    }

    /// <summary>Checks that a conversation started after the last fault has completed normally.</summary>
    public void CheckCompleted(Conversation conversation)
    {
        if (conversation is { Plan.IsFinal: true, Client.HasCompleted: false }
            && !world.Nodes[conversation.Plan.Client].Plan.SpeaksOtherVersion)
        {
            throw new InvariantViolationException("ends are explained",
                $"n{conversation.Plan.Client} did not finish what it began after the last fault: {conversation.Client.Describe()}");
        }
        if (conversation.Plan.IsFinal && conversation.Servers.Find(static end => end.IsConnected && end.Core.CloseInfo is
            not { Kind: QuicCloseKind.Application or QuicCloseKind.Transport }) is { } server)
        {
            throw new InvariantViolationException("ends are explained", $"n{server.Node.Index} was not told of the end: {server.Core.CloseInfo}");
        }
    }

    private static string? CheckApplicationClose(QuicCloseInfo info, bool isServer) =>
        info.Code != QuicEnd.DoneCode ? "an unknown code"
        : info.IsRemote != isServer ? "the server closed" : null;

    /// <summary>
    /// An idle timeout is valid only if the peer was unreachable for most of it: a live peer responds, and a restarted peer sends a
    /// stateless reset.
    /// </summary>
    private string? CheckIdle(QuicEnd end, QuicNode peer)
    {
        var idle = end.Node.Plan.IdleTimeout < peer.Plan.IdleTimeout ? end.Node.Plan.IdleTimeout : peer.Plan.IdleTimeout;
        if (end.Oracle.LastReceived is { } last && end.IsConnected && end.Node.LocalNow - last < idle)
            return $"only {(end.Node.LocalNow - last).TotalSeconds:f3} s after the last packet";
        // Migration works only after the handshake (RFC 9000 §9), so a peer whose address changed earlier, or that restarted at a new
        // address, stays silent. An endpoint without a reset token cannot recognize a stateless reset.
        if (end.Conversation.Client is not { Core.IsHandshakeConfirmed: true } || end.Core.RemoteIds.CurrentResetToken is null
            || ((end.IsServer || peer.Restarts > 0) && world.Relay is null && !end.Core.Path.Remote.Equals(peer.Address)))
        {
            return null;
        }
        // With exponential backoff, the time to the next probe is at most the length of the outage.
        var unanswered = world.FaultsEnd - end.Oracle.LastNewAckAt;
        return (2 * unanswered) + FirstProbe < idle ? "the peer was within reach for long" : null;
    }

    /// <summary>Only a peer that has discarded the connection may send a stateless reset.</summary>
    private static string? CheckReset(Conversation conversation, QuicNode peer, bool isServer)
    {
        var forgotten = isServer ? conversation.Client is { IsOver: true } : conversation.Servers.Exists(static end => end.IsOver);
        return forgotten || peer.Restarts > 0 ? null : "the peer has not forgotten the connection";
    }
}
