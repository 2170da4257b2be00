using System.Net;
using Mosaik.Functions;
using Mosaik.Networking;
using Mosaik.Testing;

namespace Mosaik.Simulation.Functions;

/// <summary>The world <c>functions</c>: calls between complete nodes, under rolling updates, crashes, partitions and full handlers.</summary>
/// <remarks>
/// FN-1: a call runs twice only if its caller and all of its handlers declare it idempotent. FN-2: a call that is reported as not started
/// never runs. FN-3: without faults, no call fails, also during a rolling update. FN-4: a handler never exceeds its capacity, and runs no
/// call after its disposal. FN-5: a call returns its own response, and finishes by its deadline.
/// </remarks>
internal sealed class FunctionsWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private readonly List<Member> _members = [];
    private readonly List<Call> _calls = [];
    private int _startedNodes;
    private bool _isLoaded;

    private SimulationRandom Random => field ??= RandomOf("plan");

    protected override async Task RunAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(1 + Random.NextBelow(30)), loss: 0);
        for (var count = 3 + Random.NextBelow(2); count > 0; count--)
            await StartMemberAsync();
        await RunUnderLoadAsync(isQuiet: true, RollAsync, _members.Count);
        await RunUnderLoadAsync(isQuiet: false, InjectAsync, 4);
        await DelayAsync(TimeSpan.FromSeconds(15));
        await IntroduceAllAsync(_members.Count, i => _members[i].Node);
        await RunUnderLoadAsync(isQuiet: true, RollAsync, 1);
        foreach (var member in _members)
            await member.Node.DisposeAsync();
        await CheckNothingIsLeftAsync();
        if (_calls.FindIndex(static call => call.IsReportedAsNotStarted && call.Runs > 0) is >= 0 and var number)
            Fail("FN-2", $"call {number} has run, but was reported as not started");
    }

    protected override string Describe() => string.Join(' ', _members.SelectMany(static member => member.Node.Functions.GetSnapshot().Callers));

    private Task PauseAsync(int maxMilliseconds) => DelayAsync(TimeSpan.FromMilliseconds(1 + Random.NextBelow(maxMilliseconds)));

    private async Task RunUnderLoadAsync(bool isQuiet, Func<Task> step, int steps)
    {
        IsQuiet = isQuiet;
        _isLoaded = true;
        var load = Task.WhenAll(Enumerable.Range(0, 8).Select(_ => Spawn("a caller", CallRepeatedlyAsync)));
        for (; steps > 0; steps--)
        {
            await PauseAsync(2000);
            await step();
        }

        _isLoaded = false;
        await ExpectAsync(load, 31, "FN-5", "every call has finished");
    }

    private async Task StartMemberAsync()
    {
        var index = _startedNodes++;
        var clock = Scheduler.CreateClock(wallOffset: TimeSpan.FromMilliseconds(Random.NextBelow(4000)));
        var node = await StartNodeAsync(NameOf(index), new NetworkOptions { TimeProvider = clock }, []);
        var member = new Member(index, node, new("work") { Idempotent = Random.NextBelow(2) == 0 });
        Serve(member);
        await Task.WhenAll(_members.Select(other => SyncAsync(node, other.Node)));
        _members.Add(member);
    }

    private void Serve(Member member)
    {
        var (capacity, running, isDisposed) = (1 + Random.NextBelow(3), 0, false);
        var handler = member.Node.Functions.Serve(member.Function, HandleAsync, new() { MaxConcurrentCalls = capacity });
        member.StopHandler = async () =>
        {
            await handler.DisposeAsync();
            isDisposed = true;
            if (running > 0)
                Fail("FN-4", $"n{member.Index} still runs {running} calls after its disposal");
        };

        async Task<(int Number, byte[] Padding)> HandleAsync((int Number, byte[] Padding) request, CallContext context)
        {
            var call = _calls[request.Number];
            Record(member.Index, "run", request.Number);
            call.IsIdempotent &= member.Function.Idempotent;
            if (++call.Runs > 1 && !call.IsIdempotent)
                Fail("FN-1", $"call {request.Number} runs again on n{member.Index}");
            if (++running > capacity || isDisposed)
                Fail("FN-4", $"n{member.Index} runs {running} of {capacity} calls; disposed: {isDisposed}");
            await PauseAsync(Random.NextBelow(40) == 0 ? 5000 : 400);
            running--;
            context.CancellationToken.ThrowIfCancellationRequested();
            return request;
        }
    }

    private async Task RollAsync()
    {
        var oldest = _members[0];
        _members.RemoveAt(0);
        Record(oldest.Index, "stop");
        oldest.IsGone = true;
        await oldest.Node.DisposeAsync();
        await StartMemberAsync();
        await _members[0].StopHandler();
        Serve(_members[0]);
    }

    private async Task InjectAsync()
    {
        var victim = _members[Random.NextBelow(_members.Count)];
        var others = _members.Where(member => member != victim).Select(static member => member.Host).ToArray();
        var kind = Random.NextBelow(4);
        Record(victim.Index, "fault", kind);
        Faults.Count(kind < 2 ? FaultKind.ProducerCrash : kind == 2 ? FaultKind.Partition : FaultKind.OneWay);
        if (kind < 2)
        {
            _members.Remove(victim);
            victim.IsGone = true;
            if (kind == 0)
                Transports.Crash(victim.Host);
            victim.Node.Abort();
            await StartMemberAsync();
            return;
        }

        if (kind == 2)
            Transports.Links.Partition([victim.Host], others);
        else
            Transports.Links.Block(victim.Host, others[0]);
        await PauseAsync(16_000);
        Transports.Links.Heal();
    }

    private async Task CallRepeatedlyAsync()
    {
        while (_isLoaded)
        {
            var member = _members[Random.NextBelow(_members.Count)];
            var (number, call) = (_calls.Count, new Call { IsIdempotent = member.Function.Idempotent });
            _calls.Add(call);
            var timeout = TimeSpan.FromMilliseconds(IsQuiet || Random.NextBelow(3) > 0 ? 30_000 : 1 + Random.NextBelow(1000));
            var deadline = Now + timeout + TimeSpan.FromMilliseconds(2);
            try
            {
                var padding = new byte[Random.NextBelow(20) == 0 ? 20_000 : 0];
                var response = await member.Node.Functions.Caller(member.Function, new() { Timeout = timeout }).CallAsync((number, padding));
                if (response.Number != number || response.Padding.Length != padding.Length)
                    Fail("FN-5", $"call {number} has got the response of call {response.Number}");
            }
            catch (Exception error) when (error is FunctionException || (error is NetworkClosedException && member.IsGone))
            {
                call.IsReportedAsNotStarted = error is FunctionException { Outcome: CallOutcome.NotStarted };
                Record(member.Index, call.IsReportedAsNotStarted ? "not started" : "unknown", number);
                if (IsQuiet && !member.Node.Local.Termination.IsCancellationRequested)
                    Fail("FN-3", $"call {number} of n{member.Index} has failed: {error.Message}");
            }

            if (Now > deadline)
                Fail("FN-5", $"call {number} has finished {Now - deadline} late");
            await PauseAsync(200);
        }
    }

    internal sealed class Kind : IWorld
    {
        public string Name => "functions";

        public int Plan => 1;

        public string Summary => "3-4 whole nodes that serve and call a function; FN-1 to FN-5";

        public int SeedsAmongAll(int seeds) => Math.Max(1, seeds / 10);

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new FunctionsWorld(seed, options);
            return world.Run(seed);
        }
    }

    private sealed record Member(int Index, Network Node, FunctionDefinition<(int Number, byte[] Padding), (int Number, byte[] Padding)> Function)
    {
        public IPAddress Host { get; } = Node.Local.Endpoint.LocalAddresses[0].Address;

        public Func<Task> StopHandler { get; set; } = static () => Task.CompletedTask;

        public bool IsGone { get; set; }
    }

    private sealed class Call
    {
        public int Runs { get; set; }

        public bool IsIdempotent { get; set; }

        public bool IsReportedAsNotStarted { get; set; }
    }
}
