using System.Globalization;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>Tests that equal keys go to one member or the producer is refused, and that a null key means no key.</summary>
public sealed class KeyTests : IDisposable
{
    private static readonly DatumFormat Json = DatumFormat.Json();
    private readonly SharingWorld _world = new();

    public enum Region { North, South }

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Only_key_types_with_the_same_hashes_are_compatible()
    {
        Assert.True(AreCompatible<int, long>() && AreCompatible<int, int?>() && AreCompatible<string, CustomerId>() && AreCompatible<(int, Guid), (long, Guid)>());
        Assert.False(AreCompatible<uint, long>() || AreCompatible<int, Region>() || AreCompatible<string, Guid>() || AreCompatible<(int, int), (int, int, int)>());
    }

    [Fact]
    public void Normalized_keys_ignore_scale_and_kind_and_keep_the_hash_of_the_usual_form()
    {
        var noon = new DateTime(2030, 1, 2, 12, 0, 0, DateTimeKind.Utc);
        var unspecified = DateTime.SpecifyKind(noon, DateTimeKind.Unspecified);
        foreach (var (usual, variant) in (ReadOnlySpan<(decimal, decimal)>)[(1.5m, 1.50m), (100m, 100.000m), (0m, -0.0m), (decimal.MaxValue, decimal.MaxValue)])
            Assert.Equal(Hash(usual, isNormalized: false), Hash(variant, isNormalized: true));
        Assert.Equal(Hash(noon, isNormalized: false), Hash((DateTime?)unspecified, isNormalized: true));
        Assert.Equal(Hash((1.5m, noon), isNormalized: false), Hash((1.50m, unspecified), isNormalized: true));
        Assert.NotEqual(Hash(1.5m, isNormalized: false), Hash(1.50m, isNormalized: false)); // as in release 0.3
        Assert.True(KeySelector<Order<decimal?>>.TryCreate("Key")!.HasVariants);
        Assert.False(KeySelector<Order<Guid>>.TryCreate("Key")!.HasVariants);
    }

    [Fact]
    public void A_producer_with_another_key_type_is_refused_before_it_accepts_a_message() => _world.Run(async () =>
    {
        var (gateway, member) = (await _world.StartNodeAsync(), await _world.StartNodeAsync());
        var producer = gateway.Streams.Produce("orders", new ProducerOptions<Order<string>> { Format = Json });
        var write = producer.WriteAsync(new($"{Guid.Empty}")).AsTask();
        _ = member.Streams.ProcessAsync<Order<Guid>>("orders", static (_, _) => Task.CompletedTask, CreateOptions<Guid>());
        await _world.DelayAsync(20);

        Assert.False(write.IsCompleted);
        Assert.Contains("Guid", _world.SingleLine(3204), StringComparison.Ordinal);
        Assert.Contains(member.Streams.ReadFindings(), static finding => finding.Fix.Contains("equal keys", StringComparison.Ordinal));
    });

    [Fact]
    public void Equal_decimals_go_to_one_member() => _world.Run(async () =>
    {
        var seen = await ShareAsync(120, static i => decimal.Parse($"{i / 2}.5{new string('0', i % 2)}", CultureInfo.InvariantCulture));
        Assert.Equal(60, seen.Distinct().Count());
        Assert.Equal(3, seen.DistinctBy(static item => item.Member).Count());
    });

    [Fact]
    public void Null_keys_are_spread_over_the_members() => _world.Run(async () =>
        Assert.Equal(3, (await ShareAsync<string?>(120, static _ => null)).DistinctBy(static item => item.Member).Count()));

    [Fact]
    public void A_member_asks_for_normalized_keys_only_while_it_has_no_producer_of_the_previous_release()
    {
        using var world = new StreamWorld();
        world.Run(async () =>
        {
            var (member, old, current) = (await world.StartAsync(), new RawStreamPeer(world, "old") { EmulatesRust = false }, new RawStreamPeer(world, "new") { EmulatesRust = false });
            _ = member.Streams.ProcessAsync<Order<decimal>>(
                "orders", static (_, _) => Task.CompletedTask, new() { Name = "billing", Key = static order => order.Key, Consumer = new() { Format = DatumFormat.Postcard } });
            await current.IntroduceAsync(member, "orders");
            Assert.True(await AcceptAsync(current, new StreamPosition(1, 0).Encode()));
            await old.IntroduceAsync(member, "orders");
            await AcceptAsync(old, []);
            Assert.False(await AcceptAsync(current, new StreamPosition(1, 0).Encode()));
            await world.DelayAsync(1);
            await old.IntroduceAsync(member);
            Assert.True(await AcceptAsync(current, new StreamPosition(1, 0).Encode()));
        });

        async Task<bool> AcceptAsync(RawStreamPeer producer, byte[] position)
        {
            var (request, stream) = await producer.AcceptHandshakeAsync();
            var answer = new StreamHandshake(world.Id, "orders").Encode([.. "keep\x01took\x01"u8, .. position]);
            await stream.WriteAsync((byte[])[0, 0, 0, (byte)answer.Length, .. answer]);
            ReadOnlySpan<byte> extension = request;
            return ConsumerHints.TakeFrom(ref extension).NormalizesKeys;
        }
    }

    internal static Layout LayoutOf<TKey>() => KeySelector<Order<TKey>>.TryCreate("Key")!.Layout!;

    private static bool AreCompatible<TProducer, TMember>() =>
        KeyLayouts.HaveSameHashes(LayoutOf<TProducer>(), Layout.Decode(LayoutOf<TMember>().Encoded.Span)!);

    private static ulong Hash<TKey>(TKey key, bool isNormalized) => KeySelector<Order<TKey>>.TryCreate(isNormalized ? "=Key" : "Key")!.GetHash(new(key));

    private static SharedSubscriptionOptions<Order<TKey>> CreateOptions<TKey>() =>
        new() { Name = "billing", Key = static order => order.Key!, Consumer = new() { Format = Json } };

    private async Task<List<(TKey Key, int Member)>> ShareAsync<TKey>(int count, Func<int, TKey> createKey)
    {
        List<(TKey Key, int Member)> seen = [];
        foreach (var member in Enumerable.Range(0, 3))
        {
            _ = (await _world.StartNodeAsync()).Streams.ProcessAsync<Order<TKey>>("orders", (message, _) =>
            {
                seen.Add((message.Value.Key, member));
                return Task.CompletedTask;
            }, CreateOptions<TKey>());
        }

        var producer = (await _world.StartNodeAsync()).Streams.Produce("orders", new ProducerOptions<Order<TKey>> { Format = Json });
        await producer.When.Subscribed().AtLeast(3).WaitAsync();
        for (var i = 0; i < count; i++)
            await producer.WriteAsync(new(createKey(i)));
        await producer.FlushAsync();
        Assert.Equal(count, seen.Count);
        return seen;
    }

    public sealed record Order<TKey>(TKey Key);

    public readonly record struct CustomerId(string Value);
}
