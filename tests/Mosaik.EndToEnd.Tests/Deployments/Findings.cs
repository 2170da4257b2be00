using System.Collections.Concurrent;
using System.Diagnostics;

namespace Mosaik.EndToEnd.Tests.Deployments;

/// <summary>The common log of a deployment test, its failures, and the times at which a replica got no CPU time. Thread-safe.</summary>
internal sealed class Findings
{
    private const int MaxLines = 200_000;

    // A replica that was stalled has lost its bonds or its leadership, and needs an election timeout or two to recover.
    private static readonly TimeSpan Recovery = TimeSpan.FromSeconds(5);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<string> _lines = [];
    private readonly ConcurrentQueue<(TimeSpan From, TimeSpan To, string Text)> _failures = [];
    private readonly ConcurrentQueue<(TimeSpan From, TimeSpan To)> _stalls = [];

    public TimeSpan Now => _clock.Elapsed;

    public IEnumerable<string> Lines => _lines;

    /// <summary>All failed requests and lost locks.</summary>
    public string[] Failures => [.. _failures.Select(static failure => failure.Text)];

    /// <summary>The failures that no stalled replica can have caused.</summary>
    public string[] Unexplained =>
        [.. _failures.Where(f => !_stalls.Any(stall => stall.From <= f.To && f.From <= stall.To + Recovery)).Select(static failure => failure.Text)];

    public int Stalls => _stalls.Count;

    public void Log(string line)
    {
        _lines.Enqueue($"{Now.TotalSeconds,8:F3} {line}");
        if (_lines.Count > MaxLines)
            _lines.TryDequeue(out _);
    }

    public void Failed(TimeSpan since, string text)
    {
        Log($"FAILED {text}");
        _failures.Enqueue((since, Now, $"{since.TotalSeconds:F3} to {Now.TotalSeconds:F3}: {text}"));
    }

    public void Stalled(TimeSpan duration) => _stalls.Enqueue((Now - duration, Now));
}
