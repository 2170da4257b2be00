using System.Net;
using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments;

/// <summary>Starts and stops pods as Kubernetes does: it sees their readiness, and knows nothing about leaders or voters.</summary>
internal sealed class Orchestrator(DeploymentsWorld world)
{
    /// <summary>How long one step of a roll-out may take. It covers an outage and the 30 s after which a lost voter is replaced.</summary>
    private const int ProgressDeadlineSeconds = 90;

    private readonly RandomSource _random = world.RandomOf("orchestrator");
    private readonly List<Pod> _pods = [];
    private readonly List<Pod> _retained = [];
    private readonly List<Pod> _deleting = [];
    private int _created;

    /// <summary>The pods that are meant to run.</summary>
    public IReadOnlyList<Pod> Pods => _pods;

    /// <summary>The pods that are shutting down and will not come back.</summary>
    public IReadOnlyList<Pod> Deleting => _deleting;

    /// <summary>The answer of the headless service: the addresses of all pods, ready or not.</summary>
    public IPAddress[] Addresses() => [.. _pods.Select(static pod => pod.Address)];

    public Task WaitAsync(Func<bool> condition, string what) =>
        world.UntilAsync(condition, ProgressDeadlineSeconds, "a roll-out completes", what, world.Plan.ProbePeriod);

    public Task WhenAllReadyAsync() => WaitAsync(() => _pods.TrueForAll(static pod => pod.IsReady), "all pods are ready");

    /// <summary>Adds a pod with an empty volume, without starting it.</summary>
    public Pod Create(Release release)
    {
        _pods.Add(new Pod(world, _created++, release));
        return _pods[^1];
    }

    /// <summary>Starts more pods, without waiting for their readiness.</summary>
    /// <param name="release">Their release.</param>
    /// <param name="count">Their number.</param>
    /// <param name="reusesVolumes">Whether they get the volumes that an earlier scale-down has left, as in a StatefulSet.</param>
    public async Task<Pod[]> AddAsync(Release release, int count, bool reusesVolumes = false)
    {
        await WaitAsync(() => world.Outages.AllowsFreshPods(count), "the outage ends");
        Pod[] added = [.. Enumerable.Range(0, count).Select(_ => reusesVolumes && _retained.Count > 0 ? Revive(release) : Create(release))];
        await StartAsync(added);
        return added;
    }

    /// <summary>Stops pods for good, all at about the same time.</summary>
    public async Task DeleteAsync(IReadOnlyList<Pod> pods, bool retainsVolumes = false)
    {
        await WaitAsync(() => !world.Outages.IsActive, "the outage ends");
        await BeginDelete(pods);
        if (retainsVolumes)
            _retained.AddRange(pods);
    }

    public async Task ScaleAsync(Release release, int count, bool keepsVolumes)
    {
        if (count > _pods.Count)
            await AddAsync(release, count - _pods.Count, keepsVolumes);
        else
            await DeleteAsync(_random.Shuffled(_pods)[count..], keepsVolumes);
        await WhenAllReadyAsync();
    }

    /// <summary>Starts a complete second set of pods, and stops the first set when the second one is ready.</summary>
    public async Task BlueGreenAsync(Release release, int count)
    {
        Pod[] blue = [.. _pods];
        var green = await AddAsync(release, count);
        await WaitAsync(() => green.All(static pod => pod.IsReady), "the green pods are ready");
        await DeleteAsync(blue);
    }

    /// <summary>Restarts one pod after the other on its own volume, as a StatefulSet does.</summary>
    /// <param name="release">The release to roll out.</param>
    /// <param name="limit">The number of pods after which the roll-out is abandoned.</param>
    public async Task RollInPlaceAsync(Release release, int limit)
    {
        foreach (var pod in _pods.Where(p => p.Release != release).Reverse().Take(limit).ToArray())
        {
            // A StatefulSet goes down from the highest ordinal, and waits only for the pods that it has passed.
            await WaitAsync(() => IsUp(pod) && _pods.Skip(_pods.IndexOf(pod) + 1).All(static p => p.IsReady), $"the pods after {pod.Name} are ready");
            await StopAsync([pod]);
            pod.Release = release;
            await StartAsync([pod]);
        }

        await WaitAsync(() => _pods.TrueForAll(p => p.Release != release || p.IsReady), $"the pods of {release} are ready");
    }

    /// <summary>Replaces pods by pods with empty volumes, by the rules of a Deployment. Terminating pods do not count.</summary>
    /// <param name="release">The release to roll out.</param>
    /// <param name="count">The desired number of pods.</param>
    /// <param name="maxSurge">How many more pods may exist.</param>
    /// <param name="maxUnavailable">How many fewer pods may be ready.</param>
    /// <param name="limit">The number of deleted pods after which the roll-out is abandoned.</param>
    public async Task RollReplacingAsync(Release release, int count, int maxSurge, int maxUnavailable, int limit)
    {
        List<Task> deletions = [];
        while (world.Violation is null && deletions.Count < limit && !IsComplete())
        {
            await WaitAsync(() => Missing() > 0 || Removable() is not null || IsComplete(), $"the roll-out of {release} makes progress");
            while (deletions.Count < limit && Removable() is { } pod)
                deletions.Add(BeginDelete([pod]));
            if (Missing() is > 0 and var missing)
                await AddAsync(release, missing);
        }

        await Task.WhenAll(deletions);

        bool IsComplete() => _pods.Count == count && _pods.TrueForAll(pod => pod.Release == release && pod.IsReady);

        int Missing() => Math.Min(count + maxSurge - _pods.Count, count - _pods.Count(pod => pod.Release == release));

        // Unready pods of the old release are removed first. New pods that are not ready yet do not justify a removal.
        Pod? Removable()
        {
            if (world.Outages.IsActive || _pods.Count(pod => pod.Release != release || pod.IsReady) <= count - maxUnavailable)
                return null;
            return _pods.Find(pod => pod.Release != release && !pod.IsReady) ?? _pods.Find(pod => pod.Release != release);
        }
    }

    /// <summary>Stops all pods, and starts them again on their volumes. Pods beyond the present number get empty volumes.</summary>
    public async Task RecreateAsync(Release release, int count, Action whileStopped)
    {
        await StopAsync([.. _pods]);
        whileStopped();
        _pods.ForEach(pod => pod.Release = release);
        while (_pods.Count < count)
            Create(release);
        await StartAsync([.. _pods]);
        await WhenAllReadyAsync();
    }

    public Task StartAsync(IReadOnlyList<Pod> pods) => Task.WhenAll(pods.Select(pod => SoonAsync(pod.StartAsync, 200)));

    public Task StopAsync(IReadOnlyList<Pod> pods)
    {
        world.Clients.WriteSoon();
        return Task.WhenAll(pods.Select((pod, i) => i == 0 ? pod.StopAsync() : SoonAsync(pod.StopAsync, 30)));
    }

    public override string ToString() => string.Concat(_pods.Concat(_deleting).Select(static pod => $"\n    {pod}"));

    private static bool IsUp(Pod pod) => pod is { Network: not null, IsTerminating: false };

    private Pod Revive(Release release)
    {
        var pod = _retained[^1];
        _retained.Remove(pod);
        pod.Release = release;
        _pods.Add(pod);
        return pod;
    }

    private async Task BeginDelete(IReadOnlyList<Pod> pods)
    {
        _pods.RemoveAll(pods.Contains);
        _deleting.AddRange(pods);
        await StopAsync(pods);
        _deleting.RemoveAll(pods.Contains);
    }

    private async Task SoonAsync(Func<Task> action, int mostMilliseconds)
    {
        await world.DelayAsync(_random.Milliseconds(0, mostMilliseconds));
        await action();
    }
}
