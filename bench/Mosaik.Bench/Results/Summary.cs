using System.Globalization;

namespace Mosaik.Bench.Results;

/// <summary>Prints human-readable progress during a run, and a summary at its end.</summary>
internal sealed class Summary(TextWriter output)
{
    private const int TargetMissed = 2;
    private const int SideFailed = 3;

    private readonly List<string> _missed = [];
    private readonly List<string> _failed = [];

    public void Show(FloorLine floor) =>
        output.WriteLine($"floor {floor.Name} {floor.Variant} {floor.Placement}: {Number(floor.Value)} {floor.Unit}");

    /// <summary>Prints only a sample's additional results, which no ratio line contains.</summary>
    public void Show(SampleLine s)
    {
        if (s is not { Discarded: false, Figures: { } details })
            return;
        var shown = string.Join(", ", details.Select(static f => $"{f.Key} {Number(f.Value)}"));
        output.WriteLine($"{s.Id} {s.Variant} {s.Peer}, round {s.Round}: {shown}");
    }

    public void Show(RatioLine r)
    {
        var floor = r.Floor is { } f ? $", floor {f.Name} {Number(f.Value)}" : "";
        var cpu = r.PeerCpuUsPerOp > 0 ? $", CPU {Number(r.OursCpuUsPerOp)} / {Number(r.PeerCpuUsPerOp)} us" : "";
        var memory = r.PeerCpuUsPerOp > 0 ? $", allocated {Number(r.OursAllocBytesPerOp)} / {Number(r.PeerAllocBytesPerOp)} B" : "";
        var noise = r.NoisyRounds > 0 ? $", {r.NoisyRounds} of {r.Rounds} rounds noisy" : "";
        var target = r.Must is { } must ? $" MUST {Number(must)} {(r.MustMet == true ? "met" : "MISSED")}" : "";
        var stretch = r.Stretch is { } s ? $", stretch {Number(s)} {(r.StretchMet == true ? "met" : "missed")}" : "";
        output.WriteLine(
            $"{Name(r)} {r.Metric}: {Number(r.Median)} ({Number(r.Min)} to {Number(r.Max)}),"
            + $" ours {Number(r.OursMedian)}, theirs {Number(r.PeerMedian)} {r.Unit}{cpu}{memory}{floor}, steal {Number(r.StealPct)} %{noise}{target}{stretch}");
        if (r.MustMet == false)
            _missed.Add(Name(r));
    }

    /// <summary>Reports that a requested ratio could not be measured. A required (MUST) target then counts as missed.</summary>
    public void ReportNotMeasured(string name, bool hasTarget)
    {
        output.WriteLine($"{name}: not shown");
        if (hasTarget)
            _missed.Add(name);
    }

    public void Failed(string name, string reason)
    {
        output.WriteLine($"{name}: FAILED: {reason}");
        _failed.Add(name);
    }

    /// <returns>The exit code: 0 success, 2 a required target missed or not measured, 3 a measured system failed.</returns>
    public int Finish()
    {
        output.WriteLine(
            _failed.Count > 0 ? $"failed: {string.Join("; ", _failed)}"
            : _missed.Count > 0 ? $"missed: {string.Join("; ", _missed)}"
            : "every target met");
        return _failed.Count > 0 ? SideFailed : _missed.Count > 0 ? TargetMissed : 0;
    }

    private static string Name(RatioLine r) => $"{r.Id} {r.Variant} / {r.Peer} {r.Placement}";

    private static string Number(double value) => value.ToString(Math.Abs(value) >= 100 ? "F0" : "G3", CultureInfo.InvariantCulture);
}
