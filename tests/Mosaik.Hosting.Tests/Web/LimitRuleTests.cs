using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Groups;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>The arithmetic of rate limits against plain models, and the table that keeps them.</summary>
public sealed class LimitRuleTests
{
    private static readonly long Start = new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero).UtcTicks;

    [Fact]
    public void A_token_bucket_matches_a_tick_by_tick_model_and_its_wait_is_exact()
    {
        for (var seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            var limit = new Limit(LimitKind.TokenBucket, random.Next(1, 20), random.Next(1, 50), random.Next(1, 200));
            var (bucket, now, level) = (default(Bucket), Start, limit.Permits * limit.Period); // tokens times the period
            for (var step = 0; step < 100; step++)
            {
                var (passed, permits) = (random.Next(4) == 0 ? random.Next(30) : 0, random.Next(limit.Permits + 1));
                (now, level) = (now + passed, Math.Min(level + ((long)passed * limit.Parts), limit.Permits * limit.Period));
                Assert.Equal(level / limit.Period, limit.GetAvailablePermits(bucket, now));
                var decision = AssertExact(limit, bucket, permits, now);
                Assert.Equal(level >= Math.Max(permits, 1) * limit.Period, decision.Wait == 0);
                (bucket, level) = (decision.Bucket, level - (decision.Wait == 0 ? permits * limit.Period : 0));
            }
        }
    }

    [Fact]
    public void A_window_matches_a_list_model_and_its_wait_is_exact()
    {
        for (var seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            var (segments, length) = (random.Next(1, 6), random.Next(1, 20));
            var limit = new Limit(LimitKind.Window, random.Next(1, 20), segments * length, segments);
            var (bucket, now, origin, taken) = (default(Bucket), Start, 0L, new List<(long BackAt, int Count)>());
            for (var step = 0; step < 100; step++)
            {
                now += random.Next(3) == 0 ? random.Next(3 * length) : 0;
                taken.RemoveAll(t => t.BackAt <= now);
                origin = taken.Count == 0 ? now : origin;
                var (permits, left) = (random.Next(Math.Min(limit.Permits, 4) + 1), limit.Permits - taken.Sum(static t => t.Count));
                Assert.Equal(left, limit.GetAvailablePermits(bucket, now));
                var decision = AssertExact(limit, bucket, permits, now);
                Assert.Equal(left >= Math.Max(permits, 1), decision.Wait == 0);
                if (decision.Wait == 0 && permits > 0)
                    taken.Add((now - ((now - origin) % length) + limit.Period, permits));
                bucket = decision.Bucket;
                Assert.True((bucket.Earlier?.Length ?? 0) < segments);
            }
        }
    }

    [Theory]
    [InlineData(1), InlineData(int.MaxValue)]
    public void The_greatest_numbers_do_not_overflow(int tokensPerPeriod)
    {
        var limit = new Limit(LimitKind.TokenBucket, int.MaxValue, Limit.MaxPeriod, tokensPerPeriod);
        var all = limit.Acquire(default, int.MaxValue, DateTimeOffset.MaxValue.UtcTicks);
        Assert.Equal(0, all.Wait);
        Assert.True(limit.Acquire(all.Bucket, int.MaxValue, all.Time).Wait > 0);
    }

    [Fact]
    public void The_table_evicts_full_buckets_stays_bounded_and_matches_a_copy_restored_from_a_snapshot()
    {
        var (random, now) = (new Random(1), Start);
        var (table, loaded) = (new BucketTable(capacity: 20), new BucketTable(capacity: 20));
        Limit[] limits = [new(LimitKind.TokenBucket, 3, 500, 1), new(LimitKind.Window, 3, 900, 3)];
        var fullest = 0;
        for (var step = 0; step < 5000; step++)
        {
            if (step % 50 == 0)
                loaded.Load([.. table.Save()]);
            var key = random.Next(40);
            var (take, context) = (new Take(new BucketKey((ulong)key, 7), limits[key % 2], 1), At(now += random.Next(20)));
            Assert.Equal(table.Apply(take, context).Wait, loaded.Apply(take, context).Wait);
            fullest = Math.Max(fullest, table.Query(default));
        }

        Assert.Equal(20, fullest);
        Assert.Equal(table.Save().Select(static piece => piece.ToArray()), loaded.Save().Select(static piece => piece.ToArray()));
        table.Apply(new Take(default, limits[0], 0), At(now + 10_000));
        Assert.Equal(0, table.Query(default));
    }

    [Fact]
    public void An_invalid_command_is_rejected_and_changes_nothing()
    {
        var table = new BucketTable();
        Take[] wrong =
        [
            default, new(default, new(LimitKind.Window, 1, 10, 0), 1), new(default, new(LimitKind.Window, 1, long.MaxValue, 1), 1),
            new(default, new(LimitKind.Window, 1, 1000, 65), 1), new(default, new(LimitKind.TokenBucket, 1, 10, 1), -1),
        ];
        Assert.All(wrong, take => Assert.True(table.Apply(take, At(Start)).Wait > 0));
        Assert.Equal(0, table.Query(default));
    }

    private static ApplyContext At(long ticks) => new() { Time = new DateTimeOffset(ticks, TimeSpan.Zero) };

    private static Decision AssertExact(Limit limit, Bucket bucket, int permits, long now)
    {
        var decision = limit.Acquire(bucket, permits, now);
        if (decision.Wait > 0)
        {
            Assert.Equal(0, limit.Acquire(bucket, permits, now + decision.Wait).Wait);
            Assert.Equal(1, limit.Acquire(bucket, permits, now + decision.Wait - 1).Wait);
        }

        return decision;
    }
}
