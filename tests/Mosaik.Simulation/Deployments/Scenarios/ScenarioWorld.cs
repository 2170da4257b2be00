using Mosaik.Groups;
using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>Runs one script with complete nodes, and provides the operations and oracles that scripts share.</summary>
internal sealed class ScenarioWorld : NodeWorld
{
    private const int DeadlineSeconds = 60;

    private readonly Func<ScenarioWorld, Task> _script;
    private int _lastEvent, _volumes;

    public ScenarioWorld(ulong seed, RunOptions options, Func<ScenarioWorld, Task> script)
        : base(seed, options)
    {
        (_script, Random) = (script, RandomOf("script"));
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Random.Pick(1, 2, 10)), 0);
    }

    public RandomSource Random { get; }

    public int Replicas { get; set; } = 3;

    /// <summary>False selects the safety mode Available.</summary>
    public bool HasQuorum { get; set; } = true;

    public List<Instance> Instances { get; } = [];

    /// <summary>The event ids of the errors that the script provokes. Any other error is a violation.</summary>
    public HashSet<int> ExpectedErrors { get; } = [];

    public NodeDisk NewVolume() => new(this, _volumes++, slowestFlush: 3);

    public Instance Create(Action<Instance>? configure = null)
    {
        var instance = new Instance(this, Instances.Count);
        configure?.Invoke(instance);
        Instances.Add(instance);
        return instance;
    }

    /// <summary>Bootstraps a cluster behind a firewall that separates it from all earlier instances.</summary>
    public async Task<Instance[]> DeployAsync(Action<Instance>? configure = null)
    {
        Instance[] cluster = [.. Enumerable.Range(0, Replicas).Select(_ => Create(configure))];
        Separate(cluster, Instances.Except(cluster));
        await StartAsync(cluster);
        await ExpectVotersAsync(cluster);
        return cluster;
    }

    /// <summary>Starts instances with their current settings. Those that are running are stopped first.</summary>
    public async Task StartAsync(params Instance[] instances)
    {
        await StopAsync(instances);
        foreach (var instance in Random.Shuffled(instances))
            await instance.StartAsync();
    }

    public Task StopAsync(params Instance[] instances) => EndAsync(instances, crashes: false);

    public Task CrashAsync(params Instance[] instances) => EndAsync(instances, crashes: true);

    public Task PassAsync(double seconds) => DelayAsync(TimeSpan.FromSeconds(seconds));

    public void Separate(IEnumerable<Instance> one, IEnumerable<Instance> other) =>
        Transports.Links.Partition(one.Select(static instance => instance.Address), other.Select(static instance => instance.Address));

    /// <summary>Removes all firewalls, and makes the running instances discover each other.</summary>
    public async Task ConnectAsync()
    {
        Transports.Links.Heal();
        var running = Instances.FindAll(static instance => instance.IsRunning);
        await IntroduceAllAsync(running.Count, i => running[i].Node);
    }

    public void Require(bool condition, string invariant, string detail)
    {
        if (!condition)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    public Task EventuallyAsync(Func<bool> condition, string invariant, string what) =>
        UntilAsync(condition, DeadlineSeconds, invariant, what, TimeSpan.FromMilliseconds(100));

    public Task ExpectVotersAsync(Instance[] voters) => EventuallyAsync(
        () => voters.All(voter => voter.IsReady && voter.Status.Voters.Order().SequenceEqual(voters.Select(static other => other.Identity).Order())),
        "the voter set becomes complete", "these instances are the voters");

    /// <summary>Waits until the instances are online with exactly these writes, in the notation of <see cref="WriteRecorder"/>.</summary>
    public Task ExpectStateAsync(string invariant, string state, params Instance[] instances) => EventuallyAsync(
        () => instances.All(instance => instance.Group.IsOnline && instance.State == state), invariant, $"{instances.Length} instances serve '{state}'");

    /// <summary>Returns whether the group has accepted a call.</summary>
    public async Task<bool> SucceedsAsync(Task call)
    {
        try
        {
            await call;
            return true;
        }
        catch (GroupOfflineException error)
        {
            Log($"a call is rejected: {error.Message}");
            return false;
        }
    }

    /// <summary>Promotes a survivor as soon as it has noticed the loss of its quorum.</summary>
    public async Task RecoverAsync(Instance survivor)
    {
        await EventuallyAsync(() => survivor.Status is { QuorumStatus.LacksQuorum: true, Leader: null }, "a lost quorum is named correctly", "the survivor notices");
        var refusal = await survivor.Driver.RecoverAsync();
        Require(refusal is null, "a lost quorum is regained", $"the recovery is refused, because {refusal}");
    }

    public override void OnEvent(string node, int id) => _lastEvent = id;

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception) && !ExpectedErrors.Contains(_lastEvent))
            base.OnError(node, $"{_lastEvent} {message}", exception);
    }

    protected override Task RunAsync() => _script(this);

    protected override string Describe() => _script.Method.Name + string.Concat(Instances.Select(static instance => $"\n    {instance}"));

    private Task EndAsync(Instance[] instances, bool crashes) => ExpectAsync(
        Task.WhenAll(instances.Where(static instance => instance.IsRunning).Select(instance => instance.StopAsync(crashes))), 30, "a shutdown completes", "instances stop");
}
