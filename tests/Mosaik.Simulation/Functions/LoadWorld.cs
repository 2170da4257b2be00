using Mosaik.Functions;
using Mosaik.Testing;

namespace Mosaik.Simulation.Functions;

/// <summary>The world <c>function-load</c>: calls arrive at a fixed rate, whatever has become of the earlier calls.</summary>
/// <remarks>
/// FN-1: no call runs twice. FN-2: a call that is reported as not started never runs. FN-6: under overload, at least 90% of the capacity
/// succeeds. FN-7: five seconds after one of five handlers has failed, hung or died, at most 2% of the calls fail.
/// </remarks>
internal sealed class LoadWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int HandlerCount = 5, Slots = 2, Capacity = HandlerCount * Slots * 2;
    private const string FaultText = "The handler's database is down.";

    private static readonly FunctionDefinition<int, int> Limited = new("limited"), Quick = new("quick");

    private readonly List<Network> _handlers = [], _callers = [];
    private readonly List<Call> _calls = [];
    private Fault _fault;
    private int _victim;

    private enum Fault
    {
        None,
        Fails,
        Hangs,
        Crashes,
        Exits,
    }

    private SimulationRandom Random => field ??= RandomOf("plan");

    public override void OnError(string node, string message, Exception? exception)
    {
        if (exception?.Message != FaultText)
            base.OnError(node, message, exception);
    }

    protected override async Task RunAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(1 + Random.NextBelow(3)), loss: 0);
        for (var i = 0; i < HandlerCount; i++)
        {
            var (index, node) = (i, await StartAsync(_handlers));
            node.Functions.Serve(Limited, (number, call) => HandleAsync(index, number, 400, call.CancellationToken), new() { MaxConcurrentCalls = Slots });
            node.Functions.Serve(Quick, (number, call) => HandleAsync(index, number, 20, call.CancellationToken));
            await SyncAsync(node, _handlers[0]);
        }

        for (var count = 1 + Random.NextBelow(10); count > 0; count--)
            await SyncAsync(await StartAsync(_callers), _handlers[0]);
        await OverloadAsync();
        await BreakHandlerAsync();
        if (_calls.FindIndex(static call => call is { Outcome: CallOutcome.NotStarted, Runs: > 0 }) is >= 0 and var number)
            Fail("FN-2", $"call {number} has run, but was reported as not started");
    }

    protected override string Describe() => string.Join(' ', _callers.SelectMany(static node => node.Functions.GetSnapshot().Callers));

    private async Task<Network> StartAsync(List<Network> nodes)
    {
        nodes.Add(await StartNodeAsync(NameOf(_handlers.Count + _callers.Count), new NetworkOptions(), []));
        return nodes[^1];
    }

    private async Task OverloadAsync()
    {
        var (rate, timeout) = ((int)(Capacity * 1.5 * Math.Pow(10 / 1.5, Random.NextBelow(5) / 4.0)), 1 + Random.NextBelow(3));
        var seconds = (2 * timeout) + 6;
        var (start, calls) = await OfferAsync(await ConnectAsync(Limited, timeout), rate, seconds);
        var (from, to) = (start + TimeSpan.FromSeconds(2), start + TimeSpan.FromSeconds(seconds));
        var goodput = calls.Count(call => call.Outcome is null && call.FinishedAt >= from && call.FinishedAt < to) / (to - from).TotalSeconds;
        var summary = $"{goodput:0.0} of a possible {Capacity} calls per second succeed while {_callers.Count} callers offer {rate}, with a timeout of {timeout} s";
        Log(summary);
        if (goodput < 0.9 * Capacity)
            Fail("FN-6", summary);
    }

    private async Task BreakHandlerAsync()
    {
        var timeout = 1 + Random.NextBelow(3);
        var callers = await ConnectAsync(Quick, timeout);
        await OfferAsync(callers, rate: 60, seconds: Random.NextBelow(3));
        (_victim, _fault) = (Random.NextBelow(HandlerCount), (Fault)(1 + Random.NextBelow(4)));
        Record(_victim, "fault", (int)_fault);
        if (_fault == Fault.Crashes)
            Transports.Crash(_handlers[_victim].Local.Endpoint.LocalAddresses[0].Address);
        if (_fault is Fault.Crashes or Fault.Exits)
        {
            Faults.Count(FaultKind.ProducerCrash);
            _handlers[_victim].Abort();
        }

        var (start, calls) = await OfferAsync(callers, rate: 60, seconds: 20);
        var late = calls.FindAll(call => call.StartedAt - start >= TimeSpan.FromSeconds(5));
        var failed = late.Count(static call => call.Outcome is not null);
        var summary = $"{failed} of {late.Count} calls from {_callers.Count} callers fail while a handler {_fault}, with a timeout of {timeout} s";
        Log(summary);
        if (failed > 0.02 * late.Count)
            Fail("FN-7", summary);
    }

    private async Task<Caller<int, int>[]> ConnectAsync(FunctionDefinition<int, int> function, int timeoutSeconds)
    {
        var callers = _callers.Select(node => node.Functions.Caller(function, new() { Timeout = TimeSpan.FromSeconds(timeoutSeconds) })).ToArray();
        await UntilAsync(() => Array.TrueForAll(callers, static caller => caller.When.Available().AtLeast(HandlerCount).IsMet), 30, "FN-3", "all handlers are available");
        return callers;
    }

    private async Task<(TimeSpan Start, List<Call> Calls)> OfferAsync(Caller<int, int>[] callers, int rate, int seconds)
    {
        var (start, first, tasks) = (Now, _calls.Count, new List<Task>());
        for (var i = 0; i < rate * seconds; i++)
        {
            await DelayAsync(start + TimeSpan.FromMilliseconds(1000L * i / rate) - Now);
            tasks.Add(CallAsync(callers[Random.NextBelow(callers.Length)]));
        }

        await ExpectAsync(Task.WhenAll(tasks), 4, "FN-5", "every call has finished");
        return (start, _calls[first..]);
    }

    private async Task CallAsync(Caller<int, int> caller)
    {
        var call = new Call { StartedAt = Now };
        _calls.Add(call);
        try
        {
            await caller.CallAsync(_calls.Count - 1);
        }
        catch (FunctionException error)
        {
            call.Outcome = error.Outcome;
        }

        call.FinishedAt = Now;
    }

    /// <summary>Takes between 1 and 1.5 times the given duration.</summary>
    private async Task<int> HandleAsync(int handler, int number, int milliseconds, CancellationToken cancellationToken)
    {
        Record(handler, "run", number);
        if (++_calls[number].Runs > 1)
            Fail("FN-1", $"call {number} runs again on n{handler}");
        var fault = handler == _victim ? _fault : Fault.None;
        if (fault == Fault.Fails)
            throw new IOException(FaultText);
        var work = fault == Fault.Hangs ? new TaskCompletionSource().Task : DelayAsync(TimeSpan.FromMilliseconds(milliseconds + Random.NextBelow(milliseconds / 2)));
        await work.WaitAsync(cancellationToken);
        return number;
    }

    internal sealed class Kind : IWorld
    {
        public string Name => "function-load";

        public int Plan => 1;

        public string Summary => "1-10 callers at a fixed rate and 5 handlers, under overload and with a broken handler; FN-1, FN-2, FN-6, FN-7";

        public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 40);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new LoadWorld(seed, options);
            return world.Run(seed);
        }
    }

    private sealed class Call
    {
        public TimeSpan StartedAt { get; init; }

        public TimeSpan FinishedAt { get; set; }

        /// <summary>Null if the call has succeeded.</summary>
        public CallOutcome? Outcome { get; set; }

        public int Runs { get; set; }
    }
}
