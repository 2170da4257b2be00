using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>Tests the cache of recent broadcasts against a list-based model.</summary>
public sealed class RecentPayloadsTests
{
    private static readonly TimeSpan PayloadAge = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan IdAge = TimeSpan.FromSeconds(90);

    [Fact]
    public void Random_operations_match_the_list_model()
    {
        var random = new SeededRandom(7);
        var recent = new RecentPayloads();
        var model = new List<(int Payload, ushort Round, TimeSpan Since, bool IsKept)>();
        var now = TimeSpan.Zero;
        for (var step = 0; step < 20_000; step++)
        {
            now += TimeSpan.FromMilliseconds(random.NextBelow(400));
            var payload = random.NextBelow(600);
            switch (random.NextBelow(20))
            {
                case 0:
                    recent.RemoveOldest();
                    model.RemoveRange(0, Math.Min(1, model.Count));
                    break;
                case 1:
                    recent.DropOldestPayload();
                    if (model.FindIndex(static e => e.IsKept) is >= 0 and var oldest)
                        model[oldest] = model[oldest] with { IsKept = false };
                    break;
                case 2:
                    recent.RemoveOlderThan(PayloadAge, IdAge, now);
                    model.RemoveAll(e => now - e.Since >= IdAge);
                    for (var i = 0; i < model.Count; i++)
                        model[i] = model[i] with { IsKept = model[i].IsKept && now - model[i].Since < PayloadAge };
                    break;
                case 3:
                    recent.Put(IdOf(payload), now);
                    Remember(payload, 0, isKept: false);
                    break;
                default:
                    var round = (ushort)random.NextBelow(20);
                    recent.Put(IdOf(payload), ContentOf(payload), round, now);
                    Remember(payload, round, isKept: true);
                    break;
            }

            Assert.Equal(model.Count, recent.IdCount);
            Assert.Equal(model.Count(static e => e.IsKept), recent.CachedCount);
            Assert.Equal(model.Where(static e => e.IsKept).Sum(static e => (long)ContentOf(e.Payload).Length), recent.CachedBytes);
            var asked = random.NextBelow(600);
            var at = model.FindIndex(e => e.Payload == asked);
            Assert.Equal(at >= 0, recent.Contains(IdOf(asked)));
            var isKept = recent.TryGet(IdOf(asked), out var content, out var passedOnAt);
            Assert.Equal(at >= 0 && model[at].IsKept, isKept);
            if (isKept)
                Assert.Equal((ContentOf(asked), model[at].Round), (content.ToArray(), passedOnAt), EqualBytes);
        }

        void Remember(int payload, ushort round, bool isKept)
        {
            model.RemoveAll(e => e.Payload == payload);
            model.Add((payload, round, now, isKept));
        }
    }

    [Fact]
    public void Reinserting_does_not_grow_the_capacity()
    {
        var recent = new RecentPayloads();
        recent.Put(IdOf(0), ContentOf(0), 0, default);
        for (var i = 0; i < 10_000; i++)
            recent.Put(IdOf(1 + (i % 3)), ContentOf(i % 3), 0, TimeSpan.FromSeconds(i));
        Assert.Equal(4, recent.IdCount);
        Assert.InRange(recent.Capacity, 4, 16);
        recent.RemoveOlderThan(default, default, TimeSpan.FromSeconds(10_000));
        Assert.Equal((0, 0, 0L), (recent.IdCount, recent.CachedCount, recent.CachedBytes));
    }

    private static bool EqualBytes((byte[] Content, ushort Round) x, (byte[] Content, ushort Round) y) =>
        x.Round == y.Round && x.Content.AsSpan().SequenceEqual(y.Content);

    private static byte[] ContentOf(int payload) => [(byte)payload, (byte)(payload >> 8), .. new byte[payload % 5]];

    private static MessageId IdOf(int payload) => MessageId.FromContent(BitConverter.GetBytes(payload));
}
