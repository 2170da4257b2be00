using Mosaik.Quic;

namespace Mosaik.Simulation.Quic;

/// <summary>Judges how connections end: both ends are honest, so only faults may end one early.</summary>
internal sealed class CloseJudge(QuicWorld world)
{
    // A keep-alive after 5 s and some probe timeouts.
    private static readonly TimeSpan FirstProbe = TimeSpan.FromSeconds(10);

    /// <summary>Fails when nothing explains the end.</summary>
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
            QuicCloseKind.Transport when end.Offence is { } offence =>
                info.Code == (ulong)offence.Error ? null : $"the answer to {offence.Name} is {offence.Error}",
            // A token is good for one address and one run of the server.
            QuicCloseKind.Transport when info is { IsRemote: true, Code: (ulong)QuicError.InvalidToken }
                && !conversation.Plan.IsFinal => null,
            // A client with nothing to say closes before the server has seen its Finished.
            QuicCloseKind.Transport when info is { IsRemote: true, Code: (ulong)QuicError.ApplicationError } && end.IsServer
                && conversation.TotalStreams == 0 => null,
            _ => "no fault explains it",
        };
        if (info.Kind == QuicCloseKind.VersionNegotiation)
            world.Loop.Faults.Count(FaultKind.VersionNegotiation);
        if (problem is not null)
            throw new InvariantViolationException("ends are explained", $"n{end.Node.Index} {(end.IsServer ? "server" : "client")}: {info}: {problem}");
    }

    /// <summary>What began after the last fault has come to its end by itself.</summary>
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
    /// Silence for the whole idle timeout: the peer was out of reach for most of it. One that is there answers, and one that
    /// was started again says so by a reset.
    /// </summary>
    private string? CheckIdle(QuicEnd end, QuicNode peer)
    {
        var idle = end.Node.Plan.IdleTimeout < peer.Plan.IdleTimeout ? end.Node.Plan.IdleTimeout : peer.Plan.IdleTimeout;
        if (end.Oracle.LastReceived is { } last && end.IsConnected && end.Node.LocalNow - last < idle)
            return $"only {(end.Node.LocalNow - last).TotalSeconds:f3} s after the last packet";
        // A server follows its client from the end of the handshake on (RFC 9000 §9): one that moved too early stays silent, and
        // so does one that was started again and moved. No reset tells those who never got a token for it.
        if (end.Conversation.Client is not { Core.IsHandshakeConfirmed: true } || end.Core.RemoteIds.CurrentResetToken is null
            || ((end.IsServer || peer.Restarts > 0) && world.Relay is null && !end.Core.Path.Remote.Equals(peer.Address)))
        {
            return null;
        }
        // A probe timer that doubled while nobody answered expires again after at most as long.
        var unanswered = world.FaultsEnd - end.Oracle.LastNewsAt;
        return (2 * unanswered) + FirstProbe < idle ? "the peer was within reach for long" : null;
    }

    /// <summary>Only a peer that forgot the connection sends a stateless reset.</summary>
    private static string? CheckReset(Conversation conversation, QuicNode peer, bool isServer)
    {
        var forgotten = isServer ? conversation.Client is { IsOver: true } : conversation.Servers.Exists(static end => end.IsOver);
        return forgotten || peer.Restarts > 0 ? null : "the peer has not forgotten the connection";
    }
}
