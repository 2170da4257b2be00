using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;

namespace Mosaik.Functions.Driver;

/// <summary>The <c>mosaik.functions.*</c> metrics and the spans of one handler or caller.</summary>
internal sealed class FunctionMetrics
{
    private readonly FunctionsContext _context;
    private readonly string _function;
    private readonly TagList _labels;
    private readonly GuardedCounter _calls, _activeCalls;
    private readonly Histogram<double> _duration;

    public FunctionMetrics(FunctionsContext context, string function, string role, params ReadOnlySpan<string> outcomes)
    {
        _context = context;
        _function = function;
        _labels = new TagList { { "network", context.NetworkId.ToString("S", null) }, { "function", function }, { "role", role } };
        var meter = context.Meter;
        _calls = meter.CreateCounter<long>("mosaik.functions.calls", null, "Calls that a caller or handler has finished, by outcome.");
        _activeCalls = meter.CreateUpDownCounter<long>("mosaik.functions.calls.active", null, "Calls that are running or waiting for a handler.");
        _duration = meter.CreateHistogram(
            "mosaik.functions.call.duration", "s", "Duration of a call. For a caller, it includes the wait for a handler.", null, GuardedHistogram.SecondsBuckets);
        _calls.Initialize(_labels, "outcome", outcomes);
    }

    public void OnStarted() => _activeCalls.Add(1, _labels);

    public void OnFinished(string outcome, TimeSpan startedAt)
    {
        _activeCalls.Add(-1, _labels);
        Count(outcome);
        if (_duration.Enabled)
            _duration.Measure((_context.Now - startedAt).TotalSeconds, _labels);
    }

    public void Count(string outcome)
    {
        if (_calls.Enabled)
            _calls.Add(1, [.. _labels, new("outcome", outcome)]);
    }

    /// <summary>Starts a span and makes it the current span of the calling async method.</summary>
    public Activity? StartSpan(ActivityKind kind, ActivityContext parent = default)
    {
        if (!Tracing.IsEnabled || Tracing.StartSpan($"{(kind == ActivityKind.Client ? "call" : "serve")} {_function}", kind, parent) is not { } span)
            return null;
        return Activity.Current = span.SetTag("rpc.system.name", "mosaik").SetTag("rpc.method", _function);
    }
}
