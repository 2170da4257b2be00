using System.Collections.Concurrent;
using System.Net;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Peers.Consensus;

/// <summary>etcd's side of benchmarks T1 and T2. The client remembers revisions, so a transaction needs no read, and its ranges are serializable reads.</summary>
public sealed class EtcdTableRole : ConsensusMember
{
    private const int MaxOperations = 128;

    private readonly ConcurrentQueue<(string One, string Other, long Revision)> _pairs = new(TableKeys.Pairs().Select(static pair => (pair.One, pair.Other, 0L)));
    private ByteString _value = ByteString.Empty;
    private EtcdClient? _client;

    private EtcdClient Client => _client ?? throw new InvalidOperationException("The client is not connected.");

    protected override double ExternalCpuSeconds() => Brokers.CpuSeconds("etcd");

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        (_client, _value) = (await EtcdClientRole.ConnectToLeaderAsync(Brokers.EtcdDiskPorts), ByteString.CopyFrom(new byte[Plan.Size]));
        await Client.DeleteRangeAsync("account/");
        if (Plan.IsRead && (await Client.GetAsync(TableKeys.At(TableKeys.Rows - 1))).Count == 0)
        {
            foreach (var chunks in Enumerable.Range(0, TableKeys.Rows).Select(TableKeys.At).Chunk(MaxOperations).Chunk(16))
                await Task.WhenAll(chunks.Select(keys => Client.TransactionAsync(new TxnRequest { Success = { keys.Select(Put) } })));
        }
    }

    protected override Task WaitForLeadershipAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async ValueTask ExecuteAsync(ReadOnlyMemory<byte> command)
    {
        if (Plan.IsRead)
        {
            var (from, to) = TableKeys.RandomRange();
            var range = await Client.GetAsync(new RangeRequest { Key = ByteString.CopyFromUtf8(from), RangeEnd = ByteString.CopyFromUtf8(to), Serializable = true });
            if (range.Kvs.Count != TableKeys.RangeRows)
                throw new InvalidDataException("Rows are missing.");
            return;
        }

        var (one, other, revision) = _pairs.TryDequeue(out var pair) ? pair : throw new InvalidOperationException("There are more callers than accounts.");
        var result = await Client.TransactionAsync(new TxnRequest { Compare = { Has(one, revision), Has(other, revision) }, Success = { Put(one), Put(other) } });
        _pairs.Enqueue((one, other, result.Succeeded ? result.Header.Revision : throw new InvalidDataException("A transaction has conflicted.")));
    }

    protected override bool IsLossOfLeadership(Exception failure) => false;

    protected override ValueTask CloseAsync()
    {
        _client?.Dispose();
        return ValueTask.CompletedTask;
    }

    private static Compare Has(string key, long revision) => new() { Key = ByteString.CopyFromUtf8(key), Target = Compare.Types.CompareTarget.Mod, ModRevision = revision };

    private RequestOp Put(string key) => new() { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = _value } };
}
