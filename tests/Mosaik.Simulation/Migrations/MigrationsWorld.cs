using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Migrations;

/// <summary>One run: three replicas migrate a map or a table to a table, while old replicas and a client without a vote keep writing.</summary>
internal sealed class MigrationsWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int Port = 7001, Replicas = 3, StoppedEvent = 5032, InitialItems = 12;
    private const string Fenced = "a sealed source accepts no write", Copied = "every acknowledged write is copied";

    private readonly List<Pod> _pods = [];
    private readonly List<int> _acknowledged = [];
    private bool _isTable, _isMistyped, _isLarge, _isWriting;
    private int _starts, _lastKey, _lastEvent;

    private RandomSource Script => field ??= RandomOf("script");

    private IEnumerable<Table<int, string>> Targets => _pods.Select(static pod => pod.Target).OfType<Table<int, string>>();

    public override void OnEvent(string node, int id) => _lastEvent = id;

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception) && !(_isMistyped && _lastEvent == StoppedEvent))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Concat(_pods.Select(static pod => $"\n{pod.Address} {pod.Network.CheckReadiness()}"));

    protected override async Task RunAsync()
    {
        var fault = Script.Pick(FaultKind.Partition, FaultKind.Crash, FaultKind.RollingUpdate);
        (_isTable, _isLarge) = (Script.OneIn(2), fault == FaultKind.Crash);
        Faults.Count(fault);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Script.Pick(5, 25)), 0);
        for (var i = 0; i < Replicas + (fault == FaultKind.Partition ? 1 : 0); i++)
            _pods.Add(await StartAsync(new NodeDisk(this, i, 2), source: null));
        while (_acknowledged.Count < InitialItems)
            await TryWriteAsync(_pods[0]);
        await ReadyAsync();
        if (Script.OneIn(3))
            await MistypeAsync();
        await MigrateAsync(fault);
        await CheckTargetAsync();
        if (fault == FaultKind.Partition)
        {
            await StopAsync(_pods[Replicas], crashes: false);
            _pods.RemoveAt(Replicas);
        }

        await RollBackAsync();
        if (Script.OneIn(2))
        {
            if (!await TryWriteAsync(Script.Pick(_pods)))
                Fail("a rollback unseals the source", "a write has failed");
            return;
        }

        await UpdateAsync(0, "old");
        await UpdateAsync(1, "old");
        await CheckTargetAsync();
        await CheckFencedAsync(_pods[2]);
    }

    private async Task MistypeAsync()
    {
        _isMistyped = true;
        await StopAsync(_pods[0], crashes: false);
        _pods[0] = await StartAsync(_pods[0].Disk, "odl");
        await UntilAsync(
            () => _pods[0].Network.CheckReadiness() is { IsReady: false } readiness && readiness.Reasons.Any(static r => r.Contains("never written", StringComparison.Ordinal)),
            20, "a mistyped source is reported", "the first replica refuses", TimeSpan.FromSeconds(1));
        await UpdateAsync(0, source: null);
        _isMistyped = false;
    }

    private async Task MigrateAsync(FaultKind fault)
    {
        // A client without a vote does not delay the copy, so its writes race with the seal.
        var client = await StartAsync(new NodeDisk(this, 9, 2), source: null, LeadershipPreference.Observer);
        _isWriting = true;
        var writes = Spawn("the client", () => WriteAsync(client));
        for (var i = 0; i < Replicas; i++)
        {
            await TryWriteAsync(_pods[i]);
            await UpdateAsync(i, "old", waits: i < Replicas - 1 || fault == FaultKind.Partition);
        }

        if (fault == FaultKind.Partition)
        {
            Transports.Links.Partition([_pods[Replicas].Address], _pods.Take(Replicas).Select(static pod => pod.Address));
            await OnlineAsync();
            Transports.Links.Heal();
            await ExpectAsync(_pods[Replicas].Source!.When.Online().WaitAsync().AsTask(), 200, "replicas become ready", "the old replica reconnects"); // it is an old one
            await CheckFencedAsync(_pods[Replicas]);
        }
        else if (fault == FaultKind.Crash)
        {
            await UntilAsync(() => _pods.Exists(IsCopying), 90, "the migration completes", "the copy starts", TimeSpan.FromMilliseconds(2));
            await UpdateAsync(_pods.FindIndex(IsCopying), "old", crashes: true);
        }

        await OnlineAsync();
        _isWriting = false;
        await writes;
        await CheckFencedAsync(client);
        await StopAsync(client, crashes: false);

        static bool IsCopying(Pod pod) => pod.Target?.SharedInstance is { Group.IsLeader: true, State.Items.Count: > 0 };
    }

    private async Task RollBackAsync()
    {
        await UpdateAsync(0, source: null);
        await UpdateAsync(1, source: null);
        if (Script.OneIn(2))
            Transports.Links.Partition([_pods[2].Address], [_pods[0].Address, _pods[1].Address]);
        await DelayAsync(TimeSpan.FromSeconds(12));
        await CheckFencedAsync(_pods[0]);
        Transports.Links.Heal();
        await UpdateAsync(2, source: null);
        await UntilAsync(() => _pods.TrueForAll(static pod => pod.Source?.SharedInstance.Group.IsSealed == false), 30, "a rollback unseals the source", "no replica is sealed");
    }

    private async Task WriteAsync(Pod client)
    {
        List<Task> calls = [];
        int? sealedCount = null;
        while (_isWriting)
        {
            if (client.Source is { SharedInstance.Group.IsSealed: true } source && (sealedCount ??= source.Count) != source.Count)
                Fail(Fenced, "an item was added after the seal");
            calls.Add(TryWriteAsync(client));
            var isAboutToSeal = client.Source?.SharedInstance.Group is { IsSealed: false, When.Status.Current.Core.ActiveLevel: > 1 };
            await DelayAsync(isAboutToSeal ? Script.Milliseconds(1, 10) : Script.Milliseconds(20, 200));
        }

        await Task.WhenAll(calls);
    }

    private async Task<bool> TryWriteAsync(Pod pod)
    {
        var key = ++_lastKey;
        try
        {
            _ = pod.Source is Map<int, int> map
                ? await map.SetAsync(key, key)
                : await ((Table<int, int>)pod.Source!).SetAsync(key, key, key % 2 == 0 ? TimeSpan.FromDays(1) : RowLifetime.Unlimited); // only old replicas write
        }
        catch (CollectionOfflineException)
        {
            return false;
        }

        Record(0, "acknowledges", key);
        _acknowledged.Add(key);
        return true;
    }

    private async Task CheckFencedAsync(Pod old)
    {
        if (await TryWriteAsync(old))
            Fail(Fenced, $"{old.Address} has written");
    }

    private async Task CheckTargetAsync()
    {
        await OnlineAsync();
        foreach (var target in Targets)
        {
            if (_acknowledged.Find(key => target.Find(key) is not { } row || row.Value != ValueOf(key) || row.ExpiresAt.HasValue != (_isTable && key % 2 == 0)) is > 0 and var lost)
                Fail(Copied, $"the row {lost} is missing or differs");
        }
    }

    // A few large values make the copy take several batches.
    private string ValueOf(int key) => $"{key}".PadRight(_isLarge && _acknowledged.IndexOf(key) is >= 0 and < InitialItems ? 200_000 : 0);

    private Task OnlineAsync() => UntilAsync(
        () => Targets.All(static target => target.When.Online().IsMet), 120, "the migration completes", "all new replicas are online", TimeSpan.FromMilliseconds(100));

    private Task ReadyAsync() => UntilAsync(
        () => _pods.TrueForAll(static pod => pod.Network.CheckReadiness().IsReady), 120, "replicas become ready", "all are ready", TimeSpan.FromMilliseconds(100));

    private async Task UpdateAsync(int slot, string? source, bool crashes = false, bool waits = true)
    {
        Record(slot, source is null ? "gets the old release" : "gets the new release");
        await StopAsync(_pods[slot], crashes);
        var pod = _pods[slot] = await StartAsync(_pods[slot].Disk, source);
        await UntilAsync(() => !waits || pod.Network.CheckReadiness().IsReady, 120, "replicas become ready", $"{pod.Address} is ready", TimeSpan.FromMilliseconds(100));
    }

    private Task StopAsync(Pod pod, bool crashes)
    {
        if (crashes)
        {
            Transports.Crash(pod.Address);
            pod.Disk.Crash();
            pod.Network.Abort();
        }

        return ExpectAsync(pod.Network.DisposeAsync().AsTask(), 30, "a shutdown completes", $"{pod.Address} stops");
    }

    private async Task<Pod> StartAsync(NodeDisk disk, string? source, LeadershipPreference? preference = null)
    {
        var (salt, address) = (++_starts, new IPAddress([10, 9, 0, (byte)_starts]));
        var network = await StartNodeAsync($"p{salt}", new NetworkOptions
        {
            Replicas = Replicas,
            BindAddresses = [new IPEndPoint(address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. _pods.Select(static pod => pod.Address).Where(at => Transports.FindTransport(new IPEndPoint(at, Port)) is not null).Union([address])]),
            PortProbe = (at, _) => Task.FromResult(Transports.FindTransport(at) is null && !Transports.Links.IsBlocked(address, at.Address)),
            Disk = disk.Mount(isEmpty: false, Time),
        }, []);
        var (collections, settings) = (network.Collections, new CollectionOptions { WriteTimeout = TimeSpan.FromSeconds(4), Preference = preference ?? LeadershipPreference.Normal });
        if (source is null)
            return new(address, disk, network, _isTable ? collections.Table<int, int>("old", settings) : collections.Map<int, int>("old", settings), null);

        // The order of a map's items differs between processes, as that of a hash set does.
        var migration = _isTable
            ? TableMigration.From<int, int, KeyValuePair<int, string>>(source, row => [new(row.Key, ValueOf(row.Value))])
            : CollectionMigration.From(
                CollectionDefinition.Map<int, int>(source), map => map.Keys.OrderBy(key => key * salt % 31).Select(key => KeyValuePair.Create(key, ValueOf(key))));
        return new(address, disk, network, null, collections.Table<int, string>("new", settings with { Migration = migration }));
    }

    private sealed record Pod(IPAddress Address, NodeDisk Disk, Network Network, CollectionReader? Source, Table<int, string>? Target);
}
