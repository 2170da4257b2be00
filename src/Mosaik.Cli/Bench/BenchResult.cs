using System.Globalization;
using System.Text.Json;
using Mosaik.Monitoring.Protocol.Presentation;

namespace Mosaik.Cli.Bench;

/// <summary>The receiver's measurements of one run.</summary>
/// <param name="Messages">The number of messages.</param>
/// <param name="Seconds">The time from the first message to the last.</param>
/// <param name="Rate">The messages per second.</param>
/// <param name="MegabytesPerSecond">The payload throughput.</param>
/// <param name="ReceiverCpuUs">The receiver's CPU time per message, in microseconds.</param>
/// <param name="P50Us">The median latency from the scheduled send time to receipt. Valid only on a single host.</param>
/// <param name="P99Us">The 99th percentile latency.</param>
/// <param name="MaxUs">The maximum latency.</param>
internal sealed record BenchResult(
    long Messages, double Seconds, double Rate, double MegabytesPerSecond, double ReceiverCpuUs, double P50Us, double P99Us, double MaxUs)
{
    public static BenchResult Parse(string line)
    {
        using var document = JsonDocument.Parse(line);
        var root = document.RootElement;
        return new BenchResult(
            root.GetProperty("messages").GetInt64(), ReadDouble("seconds"), ReadDouble("rate"), ReadDouble("megabytesPerSecond"),
            ReadDouble("receiverCpuUs"), ReadDouble("p50Us"), ReadDouble("p99Us"), ReadDouble("maxUs"));

        double ReadDouble(string name) => root.GetProperty(name).GetDouble();
    }

    /// <summary>Formats the result as a JSON object. Latencies are included only if the sender and receiver share a clock.</summary>
    public string ToJson(double? senderCpuUs, bool isSameHost) => JsonLine.Format(
        ("messages", Messages), ("seconds", Seconds), ("rate", Rate), ("megabytesPerSecond", MegabytesPerSecond),
        ("senderCpuUs", senderCpuUs), ("receiverCpuUs", ReceiverCpuUs),
        ("p50Us", isSameHost ? P50Us : null), ("p99Us", isSameHost ? P99Us : null), ("maxUs", isSameHost ? MaxUs : null));

    public string ToText(double? senderCpuUs, bool showsLatency)
    {
        var sender = senderCpuUs is { } cpu ? string.Create(CultureInfo.InvariantCulture, $"sender {cpu:0.00} us, ") : "";
        var latency = showsLatency
            ? string.Create(CultureInfo.InvariantCulture, $"\nlatency p50 {P50Us:0} us, p99 {P99Us:0} us, max {MaxUs:0} us")
            : "";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{Messages} messages in {Seconds:0.0} s: {Rate:0} per second, {MegabytesPerSecond:0.0} MB/s, encrypted, in order, none lost\n"
            + $"CPU time per message: {sender}receiver {ReceiverCpuUs:0.00} us{latency}");
    }
}
