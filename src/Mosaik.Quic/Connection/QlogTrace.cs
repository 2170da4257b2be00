using System.Globalization;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Tls;

namespace Mosaik.Quic.Connection;

/// <summary>
/// Writes each connection event as a qlog JSON object (draft-ietf-quic-qlog-quic-events, version 0.3). Intended for debugging and not
/// optimized. Times are relative to the start of the connection.
/// </summary>
/// <param name="write">Receives each event; called on the connection's event loop.</param>
/// <param name="end">Called after the last event.</param>
internal sealed class QlogTrace(Action<string> write, Action? end = null) : ConnectionTrace
{
    private TimeSpan _start;

    /// <inheritdoc/>
    public override void Started(TimeSpan now, bool isClient, in PathAddress path)
    {
        _start = now;
        Event(now, "connectivity:connection_started",
            $"\"role\":\"{(isClient ? "client" : "server")}\",\"remote\":\"{path}\"");
    }

    /// <inheritdoc/>
    public override void StateChanged(TimeSpan now, ConnectionState state, QuicCloseInfo? close)
    {
        var reason = close is null
            ? ""
            : Invariant($",\"kind\":\"{close.Kind}\",\"remote\":{Json(close.IsRemote)},\"code\":{close.Code}");
        Event(now, "connectivity:connection_state_updated", $"\"new\":\"{state}\"{reason}");
        if (state == ConnectionState.Drained)
            end?.Invoke();
    }

    /// <inheritdoc/>
    public override void PacketSent(
        TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, bool ackEliciting) =>
        Event(now, "transport:packet_sent", Packet(level, path, packetNumber, size)
            + Invariant($",\"ack_eliciting\":{Json(ackEliciting)}"));

    /// <inheritdoc/>
    public override void PacketReceived(
        TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, ReadOnlySpan<byte> payload) =>
        Event(now, "transport:packet_received", Packet(level, path, packetNumber, size));

    /// <inheritdoc/>
    public override void PacketDropped(TimeSpan now, PacketDropReason reason, int size) =>
        Event(now, "transport:packet_dropped", Invariant($"\"trigger\":\"{reason}\",\"raw\":{{\"length\":{size}}}"));

    /// <inheritdoc/>
    public override void PacketsLost(TimeSpan now, EncryptionLevel level, int count) =>
        Event(now, "recovery:packet_lost", Invariant($"\"header\":{{\"packet_type\":\"{TypeOf(level)}\"}},\"count\":{count}"));

    /// <inheritdoc/>
    public override void MetricsUpdated(
        TimeSpan now, TimeSpan smoothedRtt, long congestionWindow, long bytesInFlight) =>
        Event(now, "recovery:metrics_updated", Invariant($"\"smoothed_rtt\":{smoothedRtt.TotalMilliseconds}")
            + Invariant($",\"congestion_window\":{congestionWindow},\"bytes_in_flight\":{bytesInFlight}"));

    /// <inheritdoc/>
    public override void KeyUpdated(TimeSpan now, EncryptionLevel level, bool write, ulong generation) =>
        Event(now, "security:key_updated", Invariant(
            $"\"key_type\":\"{level}\",\"write\":{Json(write)},\"generation\":{generation}"));

    /// <inheritdoc/>
    public override void KeyDiscarded(TimeSpan now, EncryptionLevel level) =>
        Event(now, "security:key_discarded", $"\"key_type\":\"{level}\"");

    /// <inheritdoc/>
    public override void PathChanged(TimeSpan now, in PathAddress path, bool validated) =>
        Event(now, "connectivity:path_assigned", $"\"remote\":\"{path}\",\"validated\":{Json(validated)}");

    /// <inheritdoc/>
    public override void DatagramSizeChanged(TimeSpan now, int size) =>
        Event(now, "connectivity:mtu_updated", Invariant($"\"new\":{size}"));

    private void Event(TimeSpan now, string name, string data)
    {
        var time = Invariant($"{(now - _start).TotalMilliseconds}");
        write($"{{\"time\":{time},\"name\":\"{name}\",\"data\":{{{data}}}}}");
    }

    private static string Packet(EncryptionLevel level, uint path, ulong number, int size) =>
        Invariant($"\"header\":{{\"packet_type\":\"{TypeOf(level)}\",\"packet_number\":{number}")
        + (path == 0 ? "" : Invariant($",\"path_id\":{path}")) + Invariant($"}},\"raw\":{{\"length\":{size}}}");

    private static string TypeOf(EncryptionLevel level) => level switch
    {
        EncryptionLevel.Initial => "initial",
        EncryptionLevel.Handshake => "handshake",
        _ => "1RTT",
    };

    private static string Invariant(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private static string Json(bool value) => value ? "true" : "false";
}
