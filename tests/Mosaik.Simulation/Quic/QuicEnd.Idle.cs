using Mosaik.Quic.Paths;

namespace Mosaik.Simulation.Quic;

// The idle phase of a client that stays connected after its streams are done: all losses must have been recovered, and an injected protocol
// violation must close the connection with the right error.
internal sealed partial class QuicEnd
{
    // After an outage, the backed-off probe timer can take as long as the outage did. No connection survives an outage of 30 s.
    private static readonly TimeSpan RecoveryTimeAfterFaults = TimeSpan.FromSeconds(35);
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(6);

    // Two keep-alives per side plus their acknowledgements, doubled in case a response is late.
    private const ulong MaxIdlePackets = 16;

    private ulong _oldestId;   // the peer's connection ids below this sequence number are retired

    /// <summary>The protocol violation injected by either side, if any. The connection must then close with its error.</summary>
    public ProtocolFault? InjectedFault { get; private set; }

    /// <summary>The client closes when the streams of both sides are done.</summary>
    private void CloseWhenDone()
    {
        if (isServer || IsClosed || !IsConnected || HasCompleted || _finished < conversation.TotalStreams)
            return;
        HasCompleted = true;
        if (!conversation.Plan.Lingers)
        {
            Close();
            return;
        }
        // Either side may retire the connection ids that it issued earlier.
        if (world.Relay is null && OpenServer is { } server && (conversation.Script & 1) == 0)
            AskToRetire(server);
        else if (world.Relay is null)
            OpenServer?.AskToRetire(this);
        // The client's streams are done once they are acknowledged, but the server's application may start reading later.
        if (conversation.Plan.IsFinal && (conversation.Script & 4) == 0)
            Migrate(toUnreachable: false);
        var quiet = new[] { world.FaultsEnd, world.Loop.Now, conversation.Plan.ReadsFrom }.Max();
        At(quiet + (conversation.Plan.IsFinal ? RecoveryTime : RecoveryTimeAfterFaults) + (world.Relay is null ? TimeSpan.Zero : RecoveryTime), () =>
        {
            var sent = CheckIdle();
            At(world.Loop.Now + RecoveryTime, () =>
            {
                sent = CheckIdle() - sent;
                Require(sent <= MaxIdlePackets * (world.Relay is null ? 1u : 2u) || QuicNode.IsRelayed(core.Path.Remote), "losses are repaired", $"{sent} packets in {RecoveryTime.TotalSeconds} s although nobody has anything to say");
                if (conversation.Plan.ProtocolFaultIndex is { } fault)
                    InjectFault(OpenServer!, world.Relay is not null && fault < ProtocolFaults.Multipath.Count ? ProtocolFaults.Multipath[fault] : ProtocolFaults.All[fault]);   // verified by the idle check
                else
                    Close();
            });
        });
    }

    private QuicEnd? OpenServer =>
        conversation.Servers.Find(static end => end is { IsConnected: true, IsClosed: false, IsOver: false });

    private void Close() => core.Close(node.LocalNow, DoneCode, "done");

    /// <summary>Checks that neither side has pending work. Returns the total number of packets sent.</summary>
    private ulong CheckIdle()
    {
        var server = OpenServer;
        Require(server is not null, "losses are repaired", "the server's end is gone, and the client does not know it");
        foreach (var end in (ReadOnlySpan<QuicEnd>)[this, server!])   // required above
        {
            end.Require(end.Core.RemoteIds.Count == RemoteConnectionIds.MaxActiveIds || world.Relay is not null, "losses are repaired",
                $"{end.Core.RemoteIds.Count} connection ids of the peer, not {RemoteConnectionIds.MaxActiveIds}");
            end.Require(end.Core.RemoteIds.CurrentSequence >= end._oldestId, "losses are repaired", $"connection ids before {end._oldestId} are still in use");
            end.Require(end.Core.RemoteIds.RetirementCount == 0, "losses are repaired", "the peer does not know which ids are retired");
            end.Require(end.Core.UnacknowledgedBytes == 0, "losses are repaired", $"{end.Core.UnacknowledgedBytes} bytes are not acknowledged");
            end.Require(end.Core.BufferedReceiveBytes == 0, "losses are repaired", $"{end.Core.BufferedReceiveBytes} bytes are not read");
        }
        if (world.Relay is not null)
            CheckPaths(server!);
        else if (conversation.Plan.IsFinal)
            CheckMigration(server!);
        var own = QuicNode.IsRelayed(core.Path.Remote) ? node.RelayAddress : node.SecondAddress.Address.Equals(core.Path.Local) ? node.SecondAddress : node.Address;
        Require(server!.Core.Path.Remote.Equals(own), "losses are repaired", $"the server sends to {server.Core.Path.Remote}, not to {own}");
        return core.Statistics.PacketsSent + server.Core.Statistics.PacketsSent;
    }

    /// <summary>Makes the peer reissue its newest connection id with a request to retire all earlier ones.</summary>
    private void AskToRetire(QuicEnd peer)
    {
        if (oracle.NewestId is not { } newest || newest.Sequence <= core.RemoteIds.CurrentSequence)
            return;
        _oldestId = newest.Sequence;
        world.Loop.Faults.Count(FaultKind.Retirement);
        ProtocolFaults.Send(peer, this, (ref writer, _, _) =>
            writer.TryWriteNewConnectionId(newest.Sequence, newest.Sequence, newest.Id, newest.Token));
    }

    private void InjectFault(QuicEnd server, ProtocolFault fault)
    {
        world.Loop.Faults.Count(FaultKind.Misconduct);
        InjectedFault = server.InjectedFault = fault;
        (var sender, var receiver) = (conversation.Script & 2) == 0 ? (this, server) : (server, this);
        ProtocolFaults.Send(sender, receiver, fault.Write, fault.SetsReservedBits);
        world.Loop.Schedule(world.Loop.Now, () => receiver.Require(receiver.IsClosed, "misconduct is refused", $"accepted {fault.Name}"));
    }

    private void At(TimeSpan time, Action action) => world.Loop.Schedule(time, () =>
    {
        if (_isCrashed || IsClosed)
            return;
        action();
        node.ScheduleTurn();
    });
}
