using static Mosaik.Tests.Tables.SchedulerModel;

namespace Mosaik.Tests.Tables;

/// <summary>The fairness and the liveness of the transaction scheduler, in the model's time.</summary>
public sealed class SchedulerCoreTests
{
    [Fact, Slow]
    public void No_transaction_starves_stalls_or_commits_twice()
    {
        var seedsWithTurns = 0;
        for (var seed = 0; seed < 2000; seed++)
        {
            var random = new Random(seed);
            var model = CreateModel(random, nodes: random.Next(2, 6));
            var (keys, rarity, crashes, hasTurns) = (random.Next(1, 4), 1 << random.Next(7), random.Next(4) == 0, false);
            var waits = StartCallers(model, callers: random.Next(1, 5), until: Milliseconds(120), (node, onFinished) =>
            {
                var call = new Call(node, random.Next(rarity) == 0 ? (Kind)random.Next(4) : Kind.Update, (byte)random.Next(keys), onFinished);
                if (random.Next(40) == 0)
                    model.After(Milliseconds(random.Next(10)), node, () => Finish(call)); // a cancellation
                hasTurns |= node.Core.DefersTransactions;
                return call;
            });
            model.After(Milliseconds(random.Next(120)), model.Nodes[0], () => model.Nodes[0].IsDown = crashes);
            model.Run(TimeSpan.FromSeconds(5));
            var longest = waits.Skip(crashes ? 1 : 0).Max(static node => node.Max());
            Assert.True(longest < Milliseconds(crashes ? 400 : 250), $"In seed {seed}, a call has waited for {longest}.");
            seedsWithTurns += hasTurns ? 1 : 0;
        }

        Assert.InRange(seedsWithTurns, 200, 1800);
    }

    [Fact, Slow]
    public void Nodes_with_different_round_trips_share_a_hot_row()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            var model = CreateModel(new Random(seed), nodes: 3 + (seed % 3));
            var counts = StartCallers(model, callers: 4, until: Milliseconds(600), static (node, onFinished) => new(node, Kind.Update, 0, onFinished))
                .Select(static waits => waits.Count);
            model.Run(TimeSpan.FromSeconds(5));
            Assert.True(counts.Max() < 3 * counts.Min(), $"In seed {seed}, the nodes have completed {string.Join(", ", counts)} calls.");
        }
    }

    // Without the limits, 16 functions of 30 ms would share one turn, and a blocked function would keep its turn for a minute.
    [Theory, InlineData(30, 90), InlineData(60_000, 150)]
    public void Slow_functions_do_not_stall_the_other_nodes(int runMilliseconds, int limitMilliseconds)
    {
        var model = CreateModel(new Random(1), nodes: 4);
        var waits = StartCallers(model, callers: 16, until: Milliseconds(900), (node, onFinished) =>
            new(node, Kind.Update, 0, onFinished) { RunTime = Milliseconds(node.Session == 1 && model.Now > Milliseconds(200) ? runMilliseconds : 0) });
        model.Run(TimeSpan.FromSeconds(5));
        Assert.InRange(waits.Skip(1).Max(static node => node.Max()), Milliseconds(30), Milliseconds(limitMilliseconds));
    }

    private static TimeSpan Milliseconds(double count) => TimeSpan.FromMilliseconds(count);

    // The last node is the leader, which commits in half the time.
    private static SchedulerModel CreateModel(Random random, int nodes) =>
        new(Enumerable.Range(1, nodes).Select(node => Milliseconds(node == nodes ? 2 : 3.5 + random.NextDouble())));

    /// <summary>Returns the durations of each node's calls. An unfinished call has an infinite duration.</summary>
    private static List<List<TimeSpan>> StartCallers(SchedulerModel model, int callers, TimeSpan until, Func<Node, Action, Call> create) => model.Nodes.ConvertAll(node =>
    {
        List<TimeSpan> waits = [];
        for (var i = 0; i < callers; i++)
            model.After(TimeSpan.Zero, node, StartCall);
        return waits;

        void StartCall()
        {
            var (index, startedAt) = (waits.Count, model.Now);
            waits.Add(TimeSpan.MaxValue);
            model.Start(create(node, () =>
            {
                waits[index] = model.Now - startedAt;
                if (model.Now < until)
                    StartCall();
            }));
        }
    });
}
