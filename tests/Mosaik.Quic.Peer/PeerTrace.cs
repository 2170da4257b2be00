using Mosaik.Quic.Connection;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Tls;

namespace Mosaik.Quic.Peer;

/// <summary>Prints low-level events of a connection: key updates, path changes and the close.</summary>
internal sealed class PeerTrace(long number, bool verbose, Action<QuicCloseInfo> onClosed) : ConnectionTrace
{
    private ulong _announced;
    private bool _closed;

    /// <summary>The key generation of the latest key update that this side initiated.</summary>
    public ulong LocalUpdates { get; private set; }

    public override void OnKeyUpdated(TimeSpan now, EncryptionLevel level, bool write, ulong generation)
    {
        if (generation == 0 || level != EncryptionLevel.OneRtt)
            return;
        if (!write && generation <= LocalUpdates)
            return;
        if (generation <= _announced)
            return;
        _announced = generation;
        if (write)
            LocalUpdates = generation;
        JsonLine.Event("key_update", number).With("by", write ? "local" : "remote").With("count", generation).Print();
    }

    public override void OnPacketSent(TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, bool ackEliciting) =>
        Log(now, $"sent {level} {packetNumber}, {size} bytes{(ackEliciting ? "" : ", not ack-eliciting")}");

    public override void OnPacketReceived(
        TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, ReadOnlySpan<byte> payload) =>
        Log(now, $"received {level} {packetNumber}, {size} bytes");

    public override void OnPacketDropped(TimeSpan now, PacketDropReason reason, int size) =>
        Log(now, $"dropped {size} bytes: {reason}");

    public override void OnPacketsLost(TimeSpan now, EncryptionLevel level, int count) => Log(now, $"lost {count} {level}");

    public override void OnMetricsUpdated(TimeSpan now, TimeSpan smoothedRtt, long congestionWindow, long bytesInFlight) =>
        Log(now, $"rtt {smoothedRtt.TotalMilliseconds:f3} ms, window {congestionWindow}, in flight {bytesInFlight}");

    public override void OnPathChanged(TimeSpan now, in PathAddress path, bool validated) =>
        JsonLine.Event("path", number)
            .With("remote", path.Remote.ToString()).With("result", validated ? "validated" : "failed").Print();

    public override void OnStateChanged(TimeSpan now, ConnectionState state, QuicCloseInfo? close)
    {
        if (close is null || _closed)
            return;
        _closed = true;
        var kind = close.Kind switch
        {
            QuicCloseKind.Application => "app",
            QuicCloseKind.Transport => "transport",
            QuicCloseKind.StatelessReset => "stateless-reset",
            QuicCloseKind.VersionNegotiation => "version-negotiation",
            _ => "idle",
        };
        JsonLine.Event("close", number)
            .With("by", close.IsRemote ? "remote" : "local").With("kind", kind)
            .With("code", close.Code).With("reason", close.Reason).Print();
        onClosed(close);
    }

    private void Log(TimeSpan now, string what)
    {
        if (verbose)
            Console.Error.WriteLine($"{now.TotalMilliseconds,12:f3} {number} {what}");
    }
}
