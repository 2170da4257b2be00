using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.Disks;

/// <summary>A replica of a stored map with default timeouts. The callers run on the leader, and write the same keys and values as etcd's.</summary>
internal sealed class StoredMapMember : ConsensusMember
{
    public const string Role = "stored-map-member", Term = "term";

    private const int Keys = 256;

    private readonly string[] _keys = [.. Enumerable.Range(0, Keys).Select(static i => $"key-{i:D3}")];
    private readonly DiskFolder _folder = new();
    private Network? _network;
    private Map<string, byte[]>? _map;
    private byte[]? _value;
    private int _next;

    protected override IReadOnlyDictionary<string, double> Details =>
        new Dictionary<string, double>(StringComparer.Ordinal) { [Term] = Map.SharedInstance.Group.LogPosition.Term.Value };

    private Map<string, byte[]> Map => _map ?? throw new InvalidOperationException("The map has not been opened.");

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        _network = await BenchGroup.StartNodeAsync(localEndPoint, _folder.Path);
        _map = _network.Collections.Map<string, byte[]>("bench", new CollectionOptions { Safety = Safety.Majority(all.Length) });
        await BenchGroup.SyncWithPeersAsync(_network, all.Where(other => !other.Equals(localEndPoint)));
        await _map.When.Online();
    }

    protected override Task WaitForLeadershipAsync(CancellationToken cancellationToken) =>
        Map.SharedInstance.Group.When.IsLeader().WaitAsync(cancellationToken).AsTask();

    protected override async ValueTask ExecuteAsync(ReadOnlyMemory<byte> command) =>
        await Map.SetAsync(_keys[Interlocked.Increment(ref _next) & (Keys - 1)], _value ??= command.ToArray());

    protected override bool IsLossOfLeadership(Exception failure) => failure is CollectionOfflineException;

    protected override async ValueTask CloseAsync()
    {
        if (_network is not null)
            await _network.DisposeAsync();
        _folder.Dispose();
    }
}
