using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Results;

/// <summary>Results as JSON, one object per line. Unknown fields are ignored when read.</summary>
internal static class Lines
{
    /// <summary>The schema version. Increment it when a field changes its meaning.</summary>
    /// <remarks>In version 1, the nodes of all workloads set <c>RustCompatible</c>. bench/report says so beside such results.</remarks>
    public const int Schema = 2;

    public static JsonSerializerOptions Options { get; } = new(JsonSerializerDefaults.Web)
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals,
    };
}

internal sealed record EnvLine(
    string RunId, DateTimeOffset Utc, string? Commit, bool? Dirty, string Os, string Kernel, string? Cpu, int Cores,
    long MemoryBytes, string Dotnet, string? Openssl, string Gc, bool TieredPgo, long? RmemMax, long? WmemMax, double LoadAtStart,
    IReadOnlyDictionary<string, string> Peers, string MachineClass)
{
    public string Kind => "env";

    public int Schema => Lines.Schema;

    public double MaxWarmUpSeconds => JitWarmUp.RepeatTimeout.TotalSeconds;
}

internal sealed record FloorLine(
    string RunId, string Name, string Variant, string Placement, double Value, string Unit, string Better, double? P50Us,
    double? P99Us, long Samples, double LossPct)
{
    public string Kind => "floor";
}

internal sealed record LatencyFields(double P50, double P90, double P99, double? P999, double Max, long Samples);

internal sealed record SampleLine(
    string RunId, int Round, string Id, string Variant, string Side, string Peer, bool Encrypted, string Placement, int Processes,
    double Value, string Unit, string Better, long Ops, double Seconds, LatencyFields? LatencyUs, double AllocBytesPerOp,
    double CpuUsPerOp, int[] Gc, long RssBytes, double LossPct, double Load1, double StealPct, bool Discarded, string? Reason)
{
    public string Kind => "sample";

    /// <summary>Additional named results, which are reported but not compared.</summary>
    public IReadOnlyDictionary<string, double>? Figures { get; init; }
}

internal sealed record FloorReference(string Name, double Value);

internal sealed record RatioLine(
    string RunId, string Id, string Variant, string Peer, string Placement, int Processes, string Metric, double Median, double Min,
    double Max, int Rounds, int NoisyRounds, double OursMedian, double PeerMedian, string Unit, FloorReference? Floor, double? Must, double? Stretch,
    bool? MustMet, bool? StretchMet)
{
    public string Kind => "ratio";

    /// <summary>The mean share of CPU time that the hypervisor withheld during the rounds, in percent.</summary>
    public double StealPct { get; init; }

    /// <summary>The median of the rounds' 99th percentiles, if the workload measures latencies.</summary>
    public double? OursP99Us { get; init; }

    public double? PeerP99Us { get; init; }

    /// <summary>CPU microseconds per operation, summed over all processes. This is less sensitive to noise than a rate.</summary>
    public double OursCpuUsPerOp { get; init; }

    public double PeerCpuUsPerOp { get; init; }

    /// <summary>Managed bytes allocated per operation, summed over all processes except external brokers.</summary>
    public double OursAllocBytesPerOp { get; init; }

    public double PeerAllocBytesPerOp { get; init; }
}
