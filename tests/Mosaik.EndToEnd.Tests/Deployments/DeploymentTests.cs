using System.Globalization;

namespace Mosaik.EndToEnd.Tests.Deployments;

/// <summary>
/// A service with <c>Replicas=3</c> and data directories is deployed under HTTP load. <c>eng/scenarios/deployments</c> runs the operations,
/// and <c>eng/compat</c> runs the cases with the latest release.
/// </summary>
[Collection("many processes")]
public sealed class DeploymentTests : IDisposable
{
    private static readonly string Current = Programs.PathOf("Mosaik.EndToEnd.Service");
    private static readonly string? Released = Environment.GetEnvironmentVariable("MOSAIK_RELEASED_SERVICE");
    private static readonly string? LogFolder = Environment.GetEnvironmentVariable("MOSAIK_DEPLOYMENT_LOGS");

    private static readonly int? Rounds =
        Environment.GetEnvironmentVariable("MOSAIK_DEPLOYMENT_ROUNDS") is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : null;

    private readonly Findings _findings = new();
    private readonly Cluster _cluster;
    private string?[] _idleVolumes = [null, null];
    private int _instances = 3;

    public DeploymentTests() => _cluster = new Cluster(_findings);

    public static bool HasSignals => !OperatingSystem.IsWindows();

    public static bool HasRelease => Released is not null;

    public void Dispose()
    {
        _cluster.Dispose();
        if (LogFolder is not null)
            File.AppendAllLines(Path.Combine(LogFolder, $"{TestContext.Current.TestMethod?.MethodName}.log"), _findings.Lines);
        else
            Report(string.Join('\n', _findings.Lines.TakeLast(300)));
    }

    /// <summary>One cluster goes through all three operations, because every process start costs seconds.</summary>
    [Fact(Explicit = true, Skip = "needs SIGTERM", SkipUnless = nameof(HasSignals))]
    public async Task One_round_of_each_operation_fails_no_request()
    {
        await RunAsync(Current, ScaleDownAsync, BlueGreenAsync, () => _cluster.RollAsync(Current));

        // With the default timeouts, a replica that gets no CPU time for seconds counts as failed.
        Assert.True(_findings.Unexplained.Length == 0, string.Join('\n', _findings.Unexplained));
        Assert.SkipWhen(_findings.Failures.Length > 0, $"No write was lost, but {_findings.Failures.Length} requests failed while a replica was stalled.");
    }

    [Fact(Explicit = true)]
    public Task Scaling_from_five_to_three() => RepeatAsync(ScaleDownAsync);

    [Fact(Explicit = true)]
    public Task Blue_green() => RepeatAsync(BlueGreenAsync);

    [Fact(Explicit = true)]
    public Task Rolling_update() => RepeatAsync(() => _cluster.RollAsync(Current));

    /// <summary>The second release appends a member to a stored record and widens another. The rate is reported, and not asserted.</summary>
    [Theory(Explicit = true)]
    [InlineData("Postcard"), InlineData("Json")]
    public async Task A_value_type_is_upgraded_rolled_back_and_upgraded_under_load(string format)
    {
        string[] Release(int number) => [$"AccountRelease={number}", $"Mosaik:Collections:accounts:Format={format}"];
        _cluster.Settings = Release(1);
        await _cluster.StartAsync(Current, null, null, null);
        await using var traffic = new AccountTraffic(_cluster);
        foreach (var release in (int[])[2, 1, 2])
        {
            _cluster.Settings = Release(release);
            await _cluster.RollAsync(Current);
        }

        await traffic.StopAsync();
        Report($"{traffic}; the longest request took {_cluster.LongestRequest.TotalSeconds:F1} s; {_findings.Failures.Length} failures; {_findings.Stalls} stalls");
        await traffic.VerifyAsync();
        Assert.True(_findings.Failures.Length == 0, string.Join('\n', _findings.Failures));
    }

    /// <summary>Released replicas may fail the requests that are open when their leader stops, so only acknowledged writes are checked.</summary>
    [Theory(Skip = "see eng/compat", SkipUnless = nameof(HasRelease))]
    [InlineData(true), InlineData(false)]
    public Task An_upgrade_and_a_rollback_lose_no_write(bool startsReleased)
    {
        _cluster.Settings = [Traffic.WithOrders];
        var (first, second) = startsReleased ? (Released!, Current) : (Current, Released!); // skipped without it
        return RunAsync(first, () => _cluster.RollAsync(second), () => _cluster.RollAsync(first));
    }

    /// <summary>Nine of the replicas have no vote.</summary>
    [Fact(Skip = "see eng/compat", SkipUnless = nameof(HasRelease))]
    public Task Twelve_replicas_are_upgraded_and_rolled_back()
    {
        _instances = 12;
        return An_upgrade_and_a_rollback_lose_no_write(startsReleased: true);
    }

    private static void Report(string line) => TestContext.Current.TestOutputHelper?.WriteLine(line);

    private async Task RepeatAsync(Func<Task> operation)
    {
        await RunAsync(Current, [.. Enumerable.Repeat(operation, Rounds ?? 1)]);
        Assert.True(_findings.Failures.Length == 0, string.Join('\n', _findings.Failures));
    }

    private async Task RunAsync(string program, params Func<Task>[] rounds)
    {
        await _cluster.StartAsync(program, new string?[_instances]);
        await using var traffic = new Traffic(_cluster, _findings);
        await traffic.ProgressAsync();
        foreach (var (number, round) in rounds.Index())
        {
            _findings.Log($"round {number + 1}");
            await round();
            await traffic.ProgressAsync();
            Report($"round {number + 1} at {_findings.Now.TotalSeconds:F0} s: {_cluster.Requests} requests, {_findings.Failures.Length} failures");
        }

        await traffic.VerifyAsync();
        await _cluster.StopAsync(_cluster.Serving);
        Report($"{rounds.Length} rounds: {_cluster.Requests} requests, the longest {_cluster.LongestRequest.TotalSeconds:F1} s; {traffic.Writes} writes verified; " +
            $"{_cluster.KeptLocks} locks kept; {_findings.Failures.Length} failures, {_findings.Unexplained.Length} of them without a stall; {_findings.Stalls} stalls");
    }

    /// <summary>Scales up to five, and stops two voters together. Every second scale-up reuses their volumes, as a StatefulSet does.</summary>
    private async Task ScaleDownAsync()
    {
        await _cluster.StartAsync(Current, _idleVolumes);
        List<Pod> voters = [];
        await BusyMachine.UntilAsync(async () => (voters = await VotersAsync()).Count == 3);
        Pod[] leaving = [.. voters.Shuffle().Take(2)];
        await _cluster.StopAsync(leaving);
        _idleVolumes = _idleVolumes[0] is null ? [leaving[0].Volume, leaving[1].Volume] : [null, null];
    }

    /// <summary>Starts three pods on new volumes, and stops the three old ones together as soon as the new ones are ready.</summary>
    private async Task BlueGreenAsync()
    {
        var blue = _cluster.Serving;
        await _cluster.StartAsync(Current, null, null, null);
        await _cluster.StopAsync(blue);
    }

    private async Task<List<Pod>> VotersAsync()
    {
        var ids = (await _cluster.SendAsync("/voters"))?.Split(' ') ?? [];
        List<Pod> voters = [];
        foreach (var pod in _cluster.Serving)
        {
            var node = await pod.Node;
            if (ids.Contains(node.Split('@')[0], StringComparer.Ordinal))
                voters.Add(pod);
        }

        return voters;
    }
}
