using System.Diagnostics;
using System.Globalization;

namespace Mosaik.EndToEnd.Tests.Jobs;

/// <summary>Work queues in processes with data directories, which are killed. <c>eng/scenarios/kill-workers</c> runs these tests.</summary>
public sealed class KilledQueueTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("mosaik-jobs-");
    private readonly List<ToolProcess> _all = [];
    private readonly int _port = FreePorts.Udp(3);

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _all)
            await process.DisposeAsync();
        _data.Delete(recursive: true);
    }

    [Fact(Explicit = true)]
    public async Task No_job_is_lost_or_repeated_after_its_completion_when_all_replicas_are_killed_twenty_times()
    {
        string[] settings = ["--Lease=00:00:01", "--MaxCrashes=1000"];
        for (var round = 0; round < 20; round++)
        {
            var replicas = await StartAllAsync(settings);
            await Task.WhenAll(replicas.Select(static replica => replica.WriteLineAsync("load")));
            await Task.WhenAll(replicas.Select(replica => replica.LinesAsync(500 + (round * 211))));
            Array.ForEach(replicas, static replica => replica.Kill());
            await Task.WhenAll(replicas.Select(static replica => replica.ExitAsync()));
        }

        var last = await StartAllAsync(settings);
        await last[0].WriteLineAsync("last");
        await UntilAsync(() => last[0].Output.Split("enqueued last") is [_, var after] && after.Contains("open 0 dead", StringComparison.Ordinal));
        Array.ForEach(last, static replica => replica.Kill());
        await Task.WhenAll(last.Select(static replica => replica.ExitAsync()));

        var (enqueued, started, completed) = (Events("enqueued"), Events("started"), Events("completed"));
        Assert.All(enqueued, job => Assert.True(started.Contains(job.Key), $"{job.Key} was lost"));
        Assert.All(completed, job => Assert.True(started[job.Key].Max() <= job.Single(), $"{job.Key} ran after its completion"));
        Assert.Contains(started, static job => job.Count() > 1);
        output.WriteLine($"{enqueued.Count} jobs were acknowledged, {completed.Count} completions returned, and {started.Count(static job => job.Count() > 1)} jobs ran again.");
    }

    [Fact(Explicit = true)]
    public async Task A_job_that_kills_its_process_is_the_only_dead_letter()
    {
        // With one replica, all the slow jobs share the first two crashes.
        var replica = await StartAsync(1, replicas: 1, "--Lease=00:00:02");
        foreach (var job in (string[])["slow1", "slow2", "slow3", "poison"])
            await replica.WriteLineAsync(job);
        for (var crashes = 0; crashes < 4; crashes++)
        {
            await replica.ExitAsync();
            replica = await StartAsync(1, replicas: 1, "--Lease=00:00:02");
        }

        await UntilAsync(() => replica.Output.ReplaceLineEndings("\n").Contains("open 0 dead poison\n", StringComparison.Ordinal));
        Assert.Equal(4, Events("started")["poison"].Count());
    }

    [Fact(Explicit = true)]
    public async Task The_jobs_of_a_killed_or_stopped_replica_run_on_the_others()
    {
        var replicas = await StartAllAsync();
        foreach (var (index, kills) in new[] { (0, true), (1, true), (2, true), (0, false) })
        {
            var victim = replicas[index];
            for (var i = 0; Held(victim).Length < 2; i++)
            {
                var job = $"slow{_all.Count}.{i}";
                await victim.WriteLineAsync(job);
                await UntilAsync(() => Events("started").Contains(job));
            }

            var (held, stoppedAt) = (Held(victim), Stopwatch.GetTimestamp());
            (kills ? victim.Kill : (Action)victim.Interrupt)();
            await UntilAsync(() => held.All(job => Events("started")[job].Max() > stoppedAt));
            var delay = Stopwatch.GetElapsedTime(stoppedAt, held.Max(job => Events("started")[job].Max()));
            output.WriteLine($"The {held.Length} jobs of a {(kills ? "killed" : "stopped")} replica ran again after {delay.TotalSeconds:f3} s.");
            await victim.ExitAsync();
            replicas[index] = await StartAsync(index + 1, replicas: 3);
        }

        static string[] Held(ToolProcess replica) => [.. Lines(replica).Where(static words => words is ["started", _, "1" or "2", _]).Select(static words => words[1])];
    }

    [Fact(Explicit = true)]
    public async Task A_service_of_the_sample_receives_the_events_from_before_its_start()
    {
        _all.Add(ToolProcess.Sample("EventBus", "orders", $"--Mosaik:Listen=127.0.0.1:{_port + 1}", $"--Mosaik:DataDirectory={_data.FullName}"));
        await UntilAsync(() => Lines(_all[0]).Any(static words => words is ["order", _, "placed"]));
        var order = Lines(_all[0]).First(static words => words[0] == "order")[1];
        _all.Add(ToolProcess.Sample("EventBus", "billing", $"--Mosaik:Peers=dns:127.0.0.1:{_port + 1}"));
        await UntilAsync(() => _all[0].Output.Contains($"order {order} shipped", StringComparison.Ordinal));
    }

    private static IEnumerable<string[]> Lines(ToolProcess process) => process.Output.Split('\n').SkipLast(1).Select(static line => line.TrimEnd('\r').Split(' '));

    /// <summary>The timestamps of one kind of line, by job. All processes share the monotonic clock.</summary>
    private ILookup<string, long> Events(string kind) => _all.SelectMany(Lines).Where(words => words[0] == kind)
        .ToLookup(static words => words[1], static words => words.Length > 2 ? long.Parse(words[^1], CultureInfo.InvariantCulture) : 0);

    private async Task UntilAsync(Func<bool> condition)
    {
        for (var end = DateTime.UtcNow + BusyMachine.Timeout; !condition(); await Task.Delay(100))
            Assert.True(DateTime.UtcNow < end, string.Join('\n', _all.TakeLast(3).Select(static process => process.Errors)));
    }

    private Task<ToolProcess[]> StartAllAsync(params string[] settings) => Task.WhenAll(Enumerable.Range(1, 3).Select(replica => StartAsync(replica, 3, settings)));

    private async Task<ToolProcess> StartAsync(int replica, int replicas, params string[] settings)
    {
        var process = ToolProcess.Sample(
            "Mosaik.EndToEnd.Worker",
            [
                $"--Mosaik:Replicas={replicas}", $"--Mosaik:Listen=127.0.0.1:{_port + replica}", $"--Mosaik:DataDirectory={Path.Combine(_data.FullName, $"{replica}")}",
                $"--Mosaik:Peers={string.Join(',', Enumerable.Range(1, replicas).Select(other => $"dns:127.0.0.1:{_port + other}"))}", .. settings,
            ]);
        _all.Add(process);
        await process.LinesAsync(1);
        return process;
    }
}
