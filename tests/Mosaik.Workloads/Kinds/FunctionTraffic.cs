using Mosaik.Functions;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Running;

namespace Mosaik.Workloads.Kinds;

/// <summary>Calls of a function whose handlers have a limited number of workers.</summary>
internal sealed class FunctionTraffic : ITraffic
{
    private const double MaxDurationMs = 60_000;

    private readonly FunctionDefinition<int, int> _function;
    private readonly int _handlers;
    private readonly int _workers;
    private readonly Limit _limit;
    private readonly InvalidRequests _invalid;
    private readonly double _longMs;
    private readonly double _shortMs;
    private readonly double _longShare;
    private readonly double _timeoutMs;

    public FunctionTraffic(string name, Choices choices, Surroundings surroundings)
    {
        _function = new(name) { Idempotent = choices.Chance(0.3) };
        _handlers = choices.Pick(surroundings.Nodes, 1 + choices.Below(surroundings.Nodes));
        _workers = choices.Pick(1, 1, 2, 8);
        _limit = choices.Pick(Limit.Undeclared, Limit.Undeclared, Limit.Declared, Limit.DeclaredAndCancelable, Limit.None);
        _invalid = choices.Pick(InvalidRequests.None, InvalidRequests.None, InvalidRequests.Scattered, InvalidRequests.InSeries);
        _longMs = choices.Pick(10.0, 100, 500, 2000);
        if (surroundings.Fault is { } fault)
        {
            // A handler must survive a crash, and some calls must need a faulty link. Short calls keep the handlers from being overloaded.
            _handlers = fault.Kind == FaultKind.Crash ? Math.Max(_handlers, 2) : Math.Min(_handlers, surroundings.Nodes - 1);
            _longMs = 10;
        }

        (_longShare, var ratio) = choices.Pick((1.0, 1.0), (1, 1), (0.5, 2), (0.25, 90), (0.05, 20));
        _shortMs = _longMs / ratio;
        var roundTripMs = surroundings.Fault?.SlowRoundTripMs ?? surroundings.RoundTripMs;
        _timeoutMs = choices.Pick(30_000, (1.7 * _longMs) + (4 * roundTripMs), (8 * _longMs) + (4 * roundTripMs));
        var capacityPerMs = _handlers * _workers / ((_longShare * _longMs) + ((1 - _longShare) * _shortMs));
        Load = new(choices, surroundings, choices.Pick(0.1, 0.3, 0.6, 0.9, 2) * capacityPerMs, MaxDurationMs, keys: 0);
        var workers = _limit == Limit.None ? "unlimited workers" : $"workers {_workers} each (limit {_limit}), capacity {1000 * capacityPerMs:0.##} per second";
        Description = $"handlers on the last {_handlers} nodes, {workers}; {_longShare:0%} need {_longMs} ms{(ratio > 1 ? $", the others {_shortMs:0.##} ms" : "")}; "
            + $"timeout {_timeoutMs:0} ms; invalid requests {_invalid}{(_function.Idempotent ? "; idempotent" : "")}";
    }

    /// <summary>A declared limit is <see cref="HandlerOptions.MaxConcurrentCalls"/>. With an undeclared limit, calls queue inside the handler.</summary>
    private enum Limit
    {
        None,
        Undeclared,
        Declared,
        DeclaredAndCancelable,
    }

    private enum InvalidRequests
    {
        None,
        Scattered,
        InSeries,
    }

    public string Description { get; }

    public Load Load { get; }

    public async Task<Application> StartAsync(Cluster cluster)
    {
        foreach (var node in cluster.Nodes.TakeLast(_handlers))
            Serve(cluster, node);
        var options = new CallerOptions { Timeout = TimeSpan.FromMilliseconds(_timeoutMs) };
        var callers = cluster.Nodes.Select(node => node.Functions.Caller(_function, options)).ToArray();
        foreach (var caller in callers)
            await caller.When.Available().AtLeast(_handlers);
        return new(async call =>
        {
            try
            {
                var reply = await callers[call.Node].CallAsync(call.Number);
                cluster.Check(reply == ~call.Number, "A call received the reply to another request.");
                return $"{reply}";
            }
            catch (FunctionException error) when (error.Outcome == CallOutcome.Failed && IsInvalid(call.Number))
            {
                return Application.Rejection;
            }
        });
    }

    private bool IsInvalid(int number) => _invalid switch
    {
        InvalidRequests.Scattered => Load.Calls[number].Fraction > 0.95,
        InvalidRequests.InSeries => number % 200 is >= 15 and < 35,
        _ => false,
    };

    private void Serve(Cluster cluster, Network node)
    {
        var freeAtMs = new double[_workers];
        var options = _limit >= Limit.Declared ? new HandlerOptions { MaxConcurrentCalls = _workers } : null;
        _ = node.Functions.Serve(_function, HandleAsync, options);

        async Task<int> HandleAsync(int number, CallContext context)
        {
            if (IsInvalid(number))
                throw new InvalidDataException("The request is invalid.");
            var durationMs = Load.Calls[number].Fraction < _longShare ? _longMs : _shortMs;
            if (_limit == Limit.Undeclared)
            {
                Array.Sort(freeAtMs);
                freeAtMs[0] = Math.Max(freeAtMs[0], cluster.NowMs) + durationMs;
                durationMs = freeAtMs[0] - cluster.NowMs;
            }

            await cluster.DelayAsync(durationMs, _limit == Limit.DeclaredAndCancelable ? context.CancellationToken : default);
            return ~number;
        }
    }
}
