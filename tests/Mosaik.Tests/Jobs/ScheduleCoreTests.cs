using System.Buffers;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Schedules;

namespace Mosaik.Tests.Jobs;

/// <summary>The scheduler cores of several nodes with one state machine. A step is a second, and proposals are delayed and reordered.</summary>
public sealed class ScheduleCoreTests
{
    private const long Epoch = 1_800_000_000_000;

    // Each release runs at these seconds of every minute. The last release does not declare the schedule.
    private static readonly int[][] Releases = [[0], [0, 30], [20], [20, 50], []];

    [Fact]
    public void Releases_neither_run_at_a_wrong_time_nor_miss_an_occurrence() => Assert.All(Enumerable.Range(0, 40), static seed =>
    {
        var (random, cluster, current) = (new Random(seed), new Cluster(seed), Releases[^1]);
        for (var round = 0; round < 6; round++)
        {
            if (seed % 2 == 1 && random.Next(3) == 0)
                cluster.Apply(control: JobControl.Barrier);
            var (old, next, start) = (current, Releases[random.Next(Releases.Length)], cluster.Second);
            current = Deploy(cluster, random, old, next);
            var settled = cluster.Pass(15);
            var end = cluster.Pass(random.Next(70, 200)) - 5;

            var runs = cluster.GetRuns();
            Assert.Distinct(runs.Select(static run => run.Scheduled));
            Assert.Equal(Select(settled, end, current), runs.Select(static run => run.Scheduled).Where(at => at >= settled && at < end));
            Assert.Subset(runs.Select(static run => run.Scheduled).ToHashSet(), Select(start, settled, [.. old.Intersect(next)]).ToHashSet());
            Assert.All(runs.Where(run => run.Enqueued > start), run => Assert.True(old.Union(next).Contains(run.Scheduled % 60) && run.Scheduled >= start - 5, $"{run}"));
            Assert.Equal(current is not [], cluster.Table.GetSchedules().ByName.Values.Any(static stored => stored.IsVisibleToApplication()));
        }

        Assert.True(seed % 2 == 1 || cluster.Table.FeatureLevel == 1, "declared schedules alone do not raise the feature level");

        static IEnumerable<int> Select(int from, int to, int[] seconds) => Enumerable.Range(from, to - from).Where(at => seconds.Contains(at % 60));
    });

    [Fact]
    public void Replicas_with_different_expressions_run_only_one_of_them()
    {
        var cluster = new Cluster(1);
        for (var i = 1; i <= 3; i++)
            cluster.Start([i * 15]);
        cluster.Pass(300);

        Assert.Equal(5, Assert.Single(cluster.GetRuns().CountBy(static run => run.Scheduled % 60)).Value);
        Assert.Equal(2, cluster.Nodes.Values.Sum(static node => node.OverriddenCount));
    }

    [Fact]
    public void A_schedule_that_only_one_replica_declares_survives_a_deployment()
    {
        var cluster = new Cluster(1);
        cluster.Start([30]);
        var other = cluster.Start([]);
        cluster.Pass(60);
        Assert.Equal(1, cluster.Nodes[other].OverriddenCount);
        cluster.Pass(3600);
        cluster.Nodes.Clear();
        other = cluster.Start([]);
        cluster.Pass(360);
        Assert.Equal(1, cluster.Nodes[other].OverdueCount);
        cluster.Start([30]);
        cluster.Pass(20);

        Assert.Equal(Enumerable.Range(0, 62).Select(static minute => (minute * 60) + 30), cluster.GetRuns().Select(static run => run.Scheduled));
    }

    [Fact]
    public void Only_a_changed_schedule_needs_level_2_when_the_records_of_level_1_are_exhausted()
    {
        var cluster = new Cluster(1);
        var id = cluster.Start([5, 15]);
        cluster.Pass(10);
        for (var i = 0; i < 960; i++)
            cluster.Apply(operation: new(Verb.AddSchedule, $"{i}", 0, ""));
        cluster.Pass(10);
        Assert.Equal((2, 1), (cluster.GetRuns().Count, cluster.Table.FeatureLevel));
        cluster.Start([25], id);
        cluster.Pass(10);
        Assert.Equal((3, 2), (cluster.GetRuns().Count, cluster.Table.FeatureLevel));
    }

    [Theory]
    [InlineData(MissedRuns.RunOnce, "60 240"), InlineData(MissedRuns.Skip, "180 240"), InlineData(MissedRuns.RunAll, "60 120 180 240")]
    public void A_changed_schedule_applies_its_policy_to_an_outage_while_another_application_runs(MissedRuns policy, string expected)
    {
        var cluster = new Cluster(1);
        cluster.Start([], application: "other");
        foreach (var (second, up, down) in ((int, int, int)[])[(45, 10, 0), (0, 10, 180), (0, 60, 0)])
        {
            var id = cluster.Start([second], options: new() { Missed = policy });
            cluster.Pass(up);
            cluster.Nodes.Remove(id);
            cluster.Pass(down);
        }

        Assert.Equal(expected, string.Join(' ', cluster.GetRuns().Select(static run => run.Scheduled)));
    }

    [Fact]
    public void An_upgrade_continues_the_records_of_an_older_library_version()
    {
        var cluster = new Cluster(1);
        cluster.Apply(operation: new(Verb.AddSchedule, "tick", 0, "UTC 20 * * * * *"));
        cluster.Pass(30);
        cluster.Start([20]);
        cluster.Pass(10);

        Assert.Equal(20, Assert.Single(cluster.GetRuns()).Scheduled);
        Assert.Equal("UTC 20 * * * * *", cluster.Table.FindLevelOneProgress("tick")?.Definition);
        Assert.Equal(JobReply.Ignored, cluster.Apply(job: new(JobBody.Encode([]), 0, new("tick", "UTC 20 * * * * *", Epoch + 20_000))));
    }

    [Fact]
    public void A_Quartz_expression_is_accepted_unless_its_meaning_would_change()
    {
        Assert.Equal(TimeSpan.MillisecondsPerDay * 4, CronSchedule.Parse("0 0 0 ? * MON *", TimeZoneInfo.Utc).FindNextOccurrence(0));
        Assert.All(["0 0 0 ? * 2 *", "0 0 0 * * ? 2030"], static cron => Assert.Throws<ArgumentException>(() => CronSchedule.Parse(cron, TimeZoneInfo.Utc)));
    }

    /// <summary>Deploys a release with a downtime, as a rolling update, or as an update that is rolled back. Returns the remaining release.</summary>
    private static int[] Deploy(Cluster cluster, Random random, int[] old, int[] next)
    {
        var ids = cluster.Nodes.Keys.ToArray();
        random.Shuffle(ids);
        if (ids is [] || random.Next(4) == 0)
        {
            cluster.Nodes.Clear();
            cluster.Pass(random.Next(12));
            for (var i = 0; i < 3; i++)
                cluster.Start(next);
            return next;
        }

        var updated = Array.ConvertAll(ids[..random.Next(1, 4)], id => Replace(id, next));
        if (updated.Length == ids.Length)
            return next;
        Array.ForEach(updated, id => Replace(id, old));
        return old;

        // The successor either reuses the node's identity, or starts before the node stops.
        ulong Replace(ulong id, int[] release)
        {
            var successor = cluster.Start(release, random.Next(2) == 0 ? id : null);
            cluster.Pass(random.Next(30));
            if (successor != id)
                cluster.Nodes.Remove(id);
            cluster.Pass(random.Next(30));
            return successor;
        }
    }

    private sealed class Cluster(int seed)
    {
        private readonly Random _random = new(seed);
        private readonly PriorityQueue<Action, double> _proposals = new();
        private ulong _lastId, _lastCommand;

        public SortedList<ulong, ScheduleCore> Nodes { get; } = [];

        public QueueReplicaCore Table { get; private set; } = new();

        public int Second { get; private set; }

        private long Wall => Epoch + (Second * 1000L);

        private TimeSpan Now => TimeSpan.FromSeconds(Second);

        public List<(int Scheduled, int Enqueued)> GetRuns() =>
        [
            .. JobQueries.GetPage(Table, JobState.Waiting, null, 10_000, null).Jobs.OrderBy(static job => job.Number)
                .Select(static job => (ToSecond(BitConverter.ToInt64(job.Payload)), ToSecond(job.Time.ToUnixTimeMilliseconds()))),
        ];

        public ulong Start(int[] seconds, ulong? reusedId = null, string application = "shop", ScheduleOptions? options = null)
        {
            var id = reusedId ?? ++_lastId;
            Nodes[id] = new ScheduleCore(id);
            Nodes[id].Declare(application, seconds is [] ? [] : [ScheduleDeclaration.Create("tick", $"{string.Join(',', seconds)} * * * * *", null, options)], Now);
            return id;
        }

        public int Pass(int seconds)
        {
            for (var end = Second + seconds; Second < end; Second++)
            {
                var schedules = Table.GetSchedules();
                foreach (var (id, node) in Nodes)
                    node.Plan(schedules, new(Wall, Now, id == Nodes.Keys[0], Nodes.Keys.Where(peer => peer != id).ToHashSet())).ForEach(change => Propose(node, schedules, change));
                while (_proposals.TryPeek(out _, out var due) && due < Second + 1)
                    _proposals.Dequeue()();
            }

            var bytes = Table.Bytes;
            Table = new QueueReplicaCore().Load(new(Table.Save()));
            Assert.Equal(bytes, Table.Bytes);
            return Second;
        }

        public int Apply(NewJob? job = null, QueueOperation? operation = null, JobControl? control = null)
        {
            var (number, bytes) = (Table.Sessions.CreateCommandNumber(1, ++_lastCommand), new ArrayBufferWriter<byte>());
            JobCommandCodec.Instance.Encode(
                new(number, new("node", 0, 1000, []), new(1 << 20, 0, []), [], job is { } one ? [one] : [], operation is null ? [] : [operation], [])
                {
                    Extension = control is null ? null : new(JobOrigin.Publisher, [], [control], null),
                },
                bytes);
            Assert.True(JobCommandCodec.Instance.TryDecode(bytes.WrittenSpan, out var command));
            Table.Apply(command, Wall);
            return Mosaik.Postcard.PostcardSerializer.Default.Decode<JobReply>(Table.Sessions.FindReply(number)).Results[0];
        }

        private static int ToSecond(long time) => (int)((time - Epoch) / 1000);

        private void Propose(ScheduleCore node, ScheduleSet schedules, ScheduleChange change)
        {
            if (change.RunAt > 0)
                change = change with { Job = new(JobBody.Encode(BitConverter.GetBytes(change.RunAt)), 0, default) };
            var (job, operation) = schedules.ToLevelOne(change, Wall, Wall);
            var control = job is null && operation is null ? new JobControl(ControlVerb.ChangeSchedule) { Schedule = change.WithToken((ulong)_random.NextInt64()) } : null;
            _proposals.Enqueue(() => node.OnProposalFinished(change.Name, Apply(job, operation, control) == JobReply.Accepted, Now), Second + (_random.NextDouble() * 2));
        }
    }
}
