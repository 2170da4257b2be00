using System.Globalization;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Tls;

namespace Mosaik.Quic.Connection;

/// <summary>
/// Writes each connection event as a qlog JSON object (draft-ietf-quic-qlog-quic-events, version 0.3). Intended for debugging and not
/// optimized. Times are relative to the start of the connection.
/// </summary>
/// <param name="write">Receives each event; called on the connection's event loop.</param>
/// <param name="onCompleted">Called after the last event.</param>
internal sealed class QlogTrace(Action<string> write, Action? onCompleted = null) : ConnectionTrace
{
    private TimeSpan _start;

    public override void OnStarted(TimeSpan now, bool isClient, in PathAddress path)
    {
        _start = now;
        WriteEvent(now, "connectivity:connection_started",
            $"\"role\":\"{(isClient ? "client" : "server")}\",\"remote\":\"{path}\"");
    }

    public override void OnStateChanged(TimeSpan now, ConnectionState state, QuicCloseInfo? close)
    {
        var reason = close is null
            ? ""
            : FormatInvariant($",\"kind\":\"{close.Kind}\",\"remote\":{ToJson(close.IsRemote)},\"code\":{close.Code}");
        WriteEvent(now, "connectivity:connection_state_updated", $"\"new\":\"{state}\"{reason}");
        if (state == ConnectionState.Drained)
            onCompleted?.Invoke();
    }

    public override void OnPacketSent(
        TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, bool ackEliciting) =>
        WriteEvent(now, "transport:packet_sent", FormatPacket(level, path, packetNumber, size)
            + FormatInvariant($",\"ack_eliciting\":{ToJson(ackEliciting)}"));

    public override void OnPacketReceived(
        TimeSpan now, EncryptionLevel level, uint path, ulong packetNumber, int size, ReadOnlySpan<byte> payload) =>
        WriteEvent(now, "transport:packet_received", FormatPacket(level, path, packetNumber, size));

    public override void OnPacketDropped(TimeSpan now, PacketDropReason reason, int size) =>
        WriteEvent(now, "transport:packet_dropped", FormatInvariant($"\"trigger\":\"{reason}\",\"raw\":{{\"length\":{size}}}"));

    public override void OnPacketsLost(TimeSpan now, EncryptionLevel level, int count) =>
        WriteEvent(now, "recovery:packet_lost", FormatInvariant($"\"header\":{{\"packet_type\":\"{GetPacketType(level)}\"}},\"count\":{count}"));

    public override void OnMetricsUpdated(
        TimeSpan now, TimeSpan smoothedRtt, long congestionWindow, long bytesInFlight) =>
        WriteEvent(now, "recovery:metrics_updated", FormatInvariant($"\"smoothed_rtt\":{smoothedRtt.TotalMilliseconds}")
            + FormatInvariant($",\"congestion_window\":{congestionWindow},\"bytes_in_flight\":{bytesInFlight}"));

    public override void OnKeyUpdated(TimeSpan now, EncryptionLevel level, bool write, ulong generation) =>
        WriteEvent(now, "security:key_updated", FormatInvariant(
            $"\"key_type\":\"{level}\",\"write\":{ToJson(write)},\"generation\":{generation}"));

    public override void OnKeyDiscarded(TimeSpan now, EncryptionLevel level) =>
        WriteEvent(now, "security:key_discarded", $"\"key_type\":\"{level}\"");

    public override void OnPathChanged(TimeSpan now, in PathAddress path, bool validated) =>
        WriteEvent(now, "connectivity:path_assigned", $"\"remote\":\"{path}\",\"validated\":{ToJson(validated)}");

    public override void OnDatagramSizeChanged(TimeSpan now, int size) =>
        WriteEvent(now, "connectivity:mtu_updated", FormatInvariant($"\"new\":{size}"));

    private void WriteEvent(TimeSpan now, string name, string data)
    {
        var time = FormatInvariant($"{(now - _start).TotalMilliseconds}");
        write($"{{\"time\":{time},\"name\":\"{name}\",\"data\":{{{data}}}}}");
    }

    private static string FormatPacket(EncryptionLevel level, uint path, ulong number, int size) =>
        FormatInvariant($"\"header\":{{\"packet_type\":\"{GetPacketType(level)}\",\"packet_number\":{number}")
        + (path == 0 ? "" : FormatInvariant($",\"path_id\":{path}")) + FormatInvariant($"}},\"raw\":{{\"length\":{size}}}");

    private static string GetPacketType(EncryptionLevel level) => level switch
    {
        EncryptionLevel.Initial => "initial",
        EncryptionLevel.Handshake => "handshake",
        _ => "1RTT",
    };

    private static string FormatInvariant(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private static string ToJson(bool value) => value ? "true" : "false";
}
