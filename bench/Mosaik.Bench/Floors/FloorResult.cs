namespace Mosaik.Bench.Floors;

/// <summary>The result of a baseline measurement (floor): the cost of a primitive on this machine, in this run.</summary>
internal sealed record FloorResult(double Value, string Unit, bool IsHigherBetter)
{
    public double? P50Us { get; init; }

    public double? P99Us { get; init; }

    public long Samples { get; init; }

    public double LossPercent { get; init; }
}

/// <summary>Defines a baseline measurement. <c>MeasureAsync</c> runs it for the given duration.</summary>
internal sealed record Floor(string Name, string Variant, bool IsPinned, Func<TimeSpan, Task<FloorResult>> MeasureAsync);
