using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Tests.Groups;

/// <summary>The announcements of group definitions survive the wire, and corrupted ones do no harm.</summary>
public sealed class DefinitionCodecTests
{
    private static readonly PeerId Peer = SecretKey.Random(new SeededRandom(1)).PeerId;

    [Fact]
    public void Records_round_trip()
    {
        for (var seed = 1ul; seed <= 200; seed++)
        {
            var (records, entry) = Generate(new SeededRandom(seed));
            Assert.Equal(records.Select(static r => (DefinitionCodec.GetFamilyKey(r.Family), r.Group)), DefinitionCodec.Decode(DefinitionCodec.Encode(records), entry));
        }
    }

    [Fact, Slow]
    public void Corrupted_bytes_yield_only_valid_records()
    {
        for (var seed = 1ul; seed <= 20_000; seed++)
        {
            RandomSource random = new SeededRandom(seed);
            var (records, entry) = Generate(random);
            var bytes = DefinitionCodec.Encode(records);
            for (var i = random.NextBelow(4); i >= 0; i--)
                bytes[random.NextBelow(bytes.Length)] = (byte)random.NextBelow(256);
            foreach (var (_, group) in DefinitionCodec.Decode(bytes.AsSpan(0, bytes.Length - random.NextBelow(3)), entry))
            {
                Assert.True(group.HasFlags(GroupStateFlags.Suspended) || entry.Groups.Contains(group.Id), $"seed {seed}: the group is not listed");
                Assert.False(group.HasFlags(GroupStateFlags.Inferred) || group.HasFlags(GroupStateFlags.Converted), $"seed {seed}: a local fact has arrived");
                Assert.DoesNotContain(group.Description, char.IsControl);
                Assert.NotEqual("", group.Safety?.SettingValue);
            }
        }
    }

    private static (List<(UniqueId Family, DiscoveredGroup Group)> Records, PeerEntry Entry) Generate(RandomSource random)
    {
        List<(UniqueId, DiscoveredGroup)> records = [];
        var entry = PeerEntry.Create(NetworkId.From("definitions"), new EndpointAddress(Peer, []), new PeerVersion(1, 2));
        for (var i = random.NextBelow(5); i >= 0; i--)
        {
            var facts = (GroupStateFlags)random.NextBelow(64) | (random.NextBelow(2) == 0 ? GroupStateFlags.Closed : GroupStateFlags.None);
            var group = new DiscoveredGroup(GroupId.From($"group {i}"), random.NextBelow(8) is > 0 and var n ? Safety.FromCounts(n - 1, 0) : null, facts)
            {
                Peer = Peer,
                Description = random.NextBelow(2) == 0 ? "" : "map Größe i32",
                ConversionSourceEnd = random.NextBelow(2) == 0 ? null : new LogCursor(new Term((ulong)random.NextBelow(1000)), new LogIndex((ulong)random.NextBelow(1 << 30))),
            };
            records.Add((UniqueId.From($"family {i}"), group));
            entry = group.HasFlags(GroupStateFlags.Suspended) ? entry : entry.AddGroups(DateTimeOffset.UnixEpoch, group.Id);
        }

        return (records, entry);
    }
}
