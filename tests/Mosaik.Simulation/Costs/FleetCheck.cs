using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Simulation.Costs;

/// <summary>Measures what each instance of a large service costs, and checks that the service survives a rolling update and the loss of a zone.</summary>
internal sealed class FleetCheck(Fleet fleet, ulong seed)
{
    private const int MeasuredWrites = 50, MaxCostFactor = 2;

    // In a smaller network, discovery costs less than the bonds with the voters, which every instance needs.
    private const int LargeFleet = 100;

    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(30), IdleTime = TimeSpan.FromSeconds(30), MaxPause = TimeSpan.FromSeconds(3);

    private readonly SimulationRandom _random = new(seed);
    private readonly List<int> _orders = [], _jobs = [];
    private readonly List<bool> _verdicts = [];
    private TimeSpan _longestPause;
    private int _lastId, _failedCalls;
    private bool _isStopping;

    public static int Run(int instances, ulong seed)
    {
        IdleCost discovery;
        using (var plain = new Fleet(instances, seed, hasData: false))
        {
            discovery = plain.Run(async () =>
            {
                await plain.StartAsync(plain.All);
                await IdleAsync(plain);
                return IdleCost.Of(plain.All);
            });
        }

        Console.WriteLine($"      An idle node that runs only discovery has {discovery}.");
        using var fleet = new Fleet(instances, seed, hasData: true);
        return fleet.Run(() => new FleetCheck(fleet, seed).RunAsync(discovery));
    }

    private static async Task IdleAsync(Fleet fleet)
    {
        await fleet.DelayAsync(SettleTime);
        fleet.ResetCounters();
        await fleet.DelayAsync(IdleTime);
    }

    private async Task<int> RunAsync(IdleCost discovery)
    {
        await MeasureAsync(discovery);
        Task[] writers = [WriteAsync(_orders, SetOrderAsync, 0.2), WriteAsync(_orders, SetOrderAsync, 0.2), WriteAsync(_jobs, EnqueueAsync, 0.5)];
        await WatchAsync("The rolling update", UpdateAsync);
        await WatchAsync("The loss of the leader's zone", FailZoneAsync);
        _isStopping = true;
        await Task.WhenAll(writers);

        await Task.WhenAll(fleet.Serving.Select(static member => member.Shop.CatchUpAsync().AsTask()));
        var lost = _orders.Count(order => !Array.TrueForAll(fleet.Serving, member => member.Shop.Orders.ContainsKey(order)));
        Judge(lost == 0, $"Of {_orders.Count} acknowledged writes, {lost} are missing on an instance.");
        await fleet.UntilAsync(() => fleet.HandledJobs.IsSupersetOf(_jobs), $"all {_jobs.Count} acknowledged jobs have run");
        var ready = fleet.Serving.Count(static member => member.IsReady);
        Judge(ready == fleet.Serving.Length, $"All {_jobs.Count} acknowledged jobs have run, and {ready} of the {fleet.Serving.Length} remaining instances are ready.");
        var failed = _verdicts.Count(static isMet => !isMet);
        Console.WriteLine($"{_verdicts.Count - failed} passed, {failed} failed");
        return failed > 0 ? 1 : 0;
    }

    private async Task MeasureAsync(IdleCost discovery)
    {
        await fleet.StartAsync(fleet.All);
        Console.WriteLine($"      {fleet.All.Length} instances are ready after {fleet.Now.TotalSeconds:F1} s and {fleet.All.Sum(static member => member.SentBytes) / 1e6:F1} MB.");
        await IdleAsync(fleet);
        Console.WriteLine($"      An idle voter has {IdleCost.Of(Array.FindAll(fleet.All, static member => member.HasVote))}.");
        if (Array.FindAll(fleet.All, static member => !member.HasVote) is { Length: > 0 } standbys)
        {
            var cost = IdleCost.Of(standbys);
            Console.WriteLine($"      An idle instance without a vote has {cost}.");
            var factor = Math.Max(cost.Connections / discovery.Connections, cost.BytesPerSecond / discovery.BytesPerSecond);
            if (fleet.All.Length >= LargeFleet)
                Judge(factor <= MaxCostFactor, $"It costs up to {factor:F2} times as much as a node that runs only discovery.");
        }

        var (leader, caller) = (fleet.Leader, fleet.All.Last(static member => !member.Status.IsLeader));
        fleet.ResetCounters();
        for (var i = 0; i < MeasuredWrites; i++)
        {
            await SetOrderAsync(caller, ++_lastId);
            _orders.Add(_lastId);
        }

        Console.WriteLine($"      The leader sends {(double)leader.SentDatagrams / MeasuredWrites:F1} datagrams per write.");
    }

    private async Task WatchAsync(string name, Func<Task> operation)
    {
        var start = fleet.Now;
        (_longestPause, _failedCalls) = (TimeSpan.Zero, 0);
        await operation();
        Judge(
            _longestPause <= MaxPause,
            $"{name} is over after {(fleet.Now - start).TotalSeconds:F0} s. The longest pause of a writer was {_longestPause.TotalSeconds:F2} s, and {_failedCalls} calls failed.");
    }

    /// <summary>Restarts the instances from the highest number down, as a StatefulSet does.</summary>
    private async Task UpdateAsync()
    {
        foreach (var member in fleet.All.Reverse())
        {
            await fleet.StopAsync(member);
            await fleet.StartAsync(member);
        }
    }

    private async Task FailZoneAsync()
    {
        var zone = fleet.Leader.Zone;
        await Task.WhenAll(fleet.All.Where(member => member.Zone == zone).Select(fleet.CrashAsync));
        await fleet.DelayAsync(SettleTime);
        await fleet.UntilAsync(
            () => fleet.Serving.Count(static member => member.Status.IsVoter) == Math.Min(3, fleet.Serving.Length), "a standby has replaced the lost voter");
    }

    private static Task SetOrderAsync(Fleet.Member member, int id) => member.Shop.Orders.SetAsync(id, Order.Sample).AsTask();

    private static Task EnqueueAsync(Fleet.Member member, int id) => member.Queue.EnqueueAsync(id).AsTask();

    /// <summary>A pause lasts from the start of a call until this writer's next acknowledgment, so it includes failed calls.</summary>
    private async Task WriteAsync(List<int> acknowledged, Func<Fleet.Member, int, Task> write, double intervalSeconds)
    {
        for (; !_isStopping; await fleet.DelayAsync(TimeSpan.FromSeconds(intervalSeconds)))
        {
            var (start, id) = (fleet.Now, ++_lastId);
            while (!await TryWriteAsync(write, id))
                await fleet.DelayAsync(TimeSpan.FromMilliseconds(10));
            acknowledged.Add(id);
            if (fleet.Now - start > _longestPause)
                _longestPause = fleet.Now - start;
        }
    }

    private async Task<bool> TryWriteAsync(Func<Fleet.Member, int, Task> write, int id)
    {
        var serving = fleet.Serving;
        var member = serving[_random.NextBelow(serving.Length)];
        member.OpenRequests++;
        try
        {
            await write(member, id);
            return true;
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            _failedCalls++;
            return false;
        }
        finally
        {
            member.OpenRequests--;
        }
    }

    private void Judge(bool isMet, string result)
    {
        _verdicts.Add(isMet);
        Console.WriteLine($"{(isMet ? "ok" : "FAIL"),-6}{result}");
    }

    private sealed record IdleCost(double Connections, double BytesPerSecond)
    {
        public static IdleCost Of(Fleet.Member[] members) =>
            new(members.Average(static member => member.Connections), members.Average(static member => member.SentBytes) / IdleTime.TotalSeconds);

        public override string ToString() => $"{Connections:F1} connections and sends {BytesPerSecond / 1000:F2} KB/s";
    }
}
