using System.Globalization;
using System.Text.Json;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Ids and signatures, among them those of a real Rust node.</summary>
public sealed class IdentityTests
{
    [Fact]
    public void Computed_identities()
    {
        foreach (var vector in CollectionVectors.Computed.GetProperty("identity").EnumerateArray())
        {
            var sync = vector.GetProperty("sync");
            var options = new SnapshotSyncOptions
            {
                FetchBatchSize = sync.GetProperty("fetchBatchSize").GetInt32(),
                SnapshotTtl = Milliseconds(sync, "snapshotTtlMs"),
                SnapshotRequestTimeout = Milliseconds(sync, "snapshotRequestTimeoutMs"),
                FetchTimeout = Milliseconds(sync, "fetchTimeoutMs"),
            };
            var (machine, syncing, group) = IdentityOf(vector, options);
            Assert.Equal(vector.Text("stateMachineSignature"), machine.ToString());
            Assert.Equal(vector.Text("syncSignature"), syncing.ToString());
            Assert.Equal(vector.Text("groupId"), group.ToString());
        }
    }

    [Fact]
    public void Recorded_groups()
    {
        foreach (var vector in CollectionVectors.Live.GetProperty("groupIds").EnumerateArray())
        {
            var options = vector.TryGetProperty("note", out _)
                ? new SnapshotSyncOptions { FetchBatchSize = 5000, SnapshotTtl = TimeSpan.FromSeconds(30) }
                : new SnapshotSyncOptions();
            Assert.Equal(vector.Text("groupId"), IdentityOf(vector, options).Group.ToString());
        }
    }

    private static (UniqueId Machine, UniqueId Sync, GroupId Group) IdentityOf(JsonElement vector, SnapshotSyncOptions options)
    {
        var kind = vector.Text("kind") switch
        {
            "Map" => CollectionKind.Map,
            "Vec" => CollectionKind.Vec,
            "Set" => CollectionKind.Set,
            "Register" => CollectionKind.Register,
            "Cell" => CollectionKind.Cell,
            "Once" => CollectionKind.Once,
            _ => CollectionKind.PriorityQueue,
        };
        ulong? capacity = vector.TryGetProperty("capacity", out var text)
            ? ulong.Parse(text.GetString()!, CultureInfo.InvariantCulture)
            : kind == CollectionKind.PriorityQueue ? ulong.MaxValue : null;
        var types = vector.Texts("wireTypes").ToArray();
        StoreId store = vector.Text("store");
        kind = kind with { Capacity = capacity, Options = new() { Sync = options } };
        var machine = kind.ComputeSignature(store, types);
        var sync = kind.ComputeSyncSignature(types);
        UniqueId? secret = vector.TryGetProperty("secret", out var word) ? UniqueId.From(word.GetString()!) : null;
        var key = GroupKey.FromName(store, secret);
        var validators = vector.TryGetProperty("validatorSignatures", out _) ? vector.Texts("validatorSignatures") : [];
        return (machine, sync, GroupIdentity.ComputeId(
            key, new ConsensusOptions(), machine, sync, validators.Select(s => new Signed(UniqueId.From(s))), Safety.Available));
    }

    private static TimeSpan Milliseconds(JsonElement sync, string property) =>
        TimeSpan.FromMilliseconds(sync.GetProperty(property).GetInt32());

    private sealed class Signed(UniqueId signature) : ITicketValidator
    {
        public TicketClass Class => default;

        public UniqueId Signature => signature;

        public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration) =>
            throw new NotSupportedException();
    }
}
