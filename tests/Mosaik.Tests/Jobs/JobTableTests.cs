using System.Buffers;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Postcard;

namespace Mosaik.Tests.Jobs;

public sealed class JobTableTests
{
    private const long Time = 1_700_000_000_000;

    private static readonly JobCommand First = new(
        new(7, 1, 0), new("node", 5, 10_000, [new("a", 2, 4)]), new(1 << 20, 1000, ["b"]), [],
        [
            new(JobBody.Encode([1], "id", "key", "parent", "state"), 0, null), new(JobBody.Encode([2]), 0, new("tick", "UTC * * * * *", Time)),
            new(JobBody.Encode([3], key: "key"), 0, null), new(JobBody.Encode([4]), 500, null),
        ],
        [new(Verb.AddSchedule, "other", 0, "UTC 0 0 * * *")], [new(8, 9)]);

    private static readonly JobCommand Second = First with { Number = new(7, 2, 1), Jobs = [], Settlements = [new((Time * 1000) + 1, Outcome.DeadLetter, 0, "error")] };

    private static readonly JobCommand Extended = First with
    {
        Number = new(7, 3, 2),
        Jobs = [new(JobBody.Encode([5], "id", headers: new Dictionary<string, string> { ["tenant"] = "7" }), 0, null)],
        Extension = new(
            JobOrigin.OwnHandler, [new(JobConflict.Replace, "order")],
            [
                new(ControlVerb.Pause) { Group = "b" }, new(ControlVerb.LimitConcurrency) { Number = 1 }, new(ControlVerb.Remove) { State = JobState.Delayed, Number = 4 },
                new(ControlVerb.Forward) { Batch = new(1, 0, 5, [new(3, new PreparedJob(JobBody.Encode([6], "row"), 9, new(JobConflict.Ignore, "other")).Encode(), 4)]) },
                new(ControlVerb.Cancel) { Id = "row" },
                new(ControlVerb.ChangeSchedule)
                {
                    Schedule = new("daily", default, new StoredSchedule("daily", new("0 6 * * *", "UTC", default, default)) { Version = new(1, 0, 0), ProcessedUntil = 2, NextRunAt = 3 }),
                },
            ],
            [new("a", ["order"], 4096, 60_000)]),
    };

    /// <summary>The file holds a group id, two commands and the snapshot after them, as data directories store them. It must never change.</summary>
    [Fact]
    public void The_stored_format_is_unchanged()
    {
        string[] written = [$"{QueueType.Instance.ComputeBaseId("mails", ["format::json"], new())}", Hex(First), Hex(Second), .. Hex(Filled())];
        var stored = File.ReadAllLines(Repository.PathOf("tests", "vectors", "work-queue-1.txt"));
        var table = new QueueReplicaCore().Load(new(stored[3..].Select(static line => (ReadOnlyMemory<byte>)Convert.FromHexString(line))));

        Assert.Equal(stored, written);
        Assert.Equal(stored[3..], Hex(table));
        Assert.True(JobReports.GetStatistics(table, Time) is [{ Name: "a", Running: 1, Waiting: 1, Delayed: 1, DeadLetters: 1 }, { Name: "b", Waiting: 3, Delayed: 1 }]);
    }

    [Fact]
    public void The_stored_format_of_level_2_is_unchanged()
    {
        var table = Filled();
        table.Apply(Extended, Time + 2);
        string[] written = [Hex(Extended), .. Hex(table)];
        var stored = File.ReadAllLines(Repository.PathOf("tests", "vectors", "work-queue-2.txt"));

        Assert.Equal(stored, written);
        Assert.Equal(stored[1..], Hex(new QueueReplicaCore().Load(new(stored[1..].Select(static line => (ReadOnlyMemory<byte>)Convert.FromHexString(line))))));
    }

    [Fact]
    public void The_stored_format_of_level_4_is_unchanged()
    {
        JobDetails[] details = [new(JobConflict.Ignore, "other"), new(JobConflict.Ignore, "order"), new(JobConflict.Ignore, "third"), new(JobConflict.Ignore, "other")];
        var command = First with { AdmissionSettings = new(1 << 20, 0, []), Extension = new(default, details, [], [new("a", ["order"], 0, 0)]) { KeepsUnsubscribedJobs = true } };
        var table = new QueueReplicaCore();
        Assert.True(JobCommandCodec.Instance.TryDecode(Encode(command), out var decoded));
        table.Apply(decoded, Time);
        var stored = File.ReadAllLines(Repository.PathOf("tests", "vectors", "work-queue-4.txt"));
        var loaded = new QueueReplicaCore().Load(new(stored[1..].Select(static line => (ReadOnlyMemory<byte>)Convert.FromHexString(line))));

        Assert.Equal(stored, Hex(table).Prepend(Hex(command)));
        Assert.Equal((4, table.Bytes), (JobCommandCodec.GetFeatureLevel(Convert.FromHexString(stored[0])), loaded.Bytes));
        loaded.Apply(command with { Number = new(7, 2, 1), Jobs = [], Extension = new(default, [], [], [new("a", ["order", "other"], 0, 0)]) }, Time);
        Assert.True(JobReports.GetStatistics(loaded, Time) is [{ Name: "a", Running: 2, Delayed: 1 }, { Name: "mosaik.unsubscribed", Delayed: 1 }]);
    }

    [Fact]
    public void Each_level_is_recognized_and_level_1_cannot_carry_headers()
    {
        Assert.Equal((1, 2), (JobCommandCodec.GetFeatureLevel(Encode(First)), JobCommandCodec.GetFeatureLevel(Encode(Extended))));
        Assert.False(JobCommandCodec.Instance.TryDecode(Encode(Extended with { Extension = null }), out _));
        Assert.False(PostcardSerializer.Default.TryDecode<JobCommand>(Encode(Extended), out _, PostcardForm.Canonical).IsSuccess);
    }

    [Fact]
    public void A_snapshot_of_level_2_stores_a_payload_once()
    {
        var table = new QueueReplicaCore();
        table.Apply(Extended with { AdmissionSettings = new(1 << 20, 0, ["b", "c", "d"]), Jobs = [new(JobBody.Encode(new byte[3000]), 0, null)] }, Time);

        Assert.InRange(table.Save().Sum(static piece => piece.Length), 3000, 4000);
        Assert.Equal([3000, 3000, 3000, 3000], JobQueries.FindCopies(new QueueReplicaCore().Load(new(table.Save())), 1).Select(static job => job.Payload.Length));
    }

    [Fact]
    public void A_type_without_a_subscriber_is_recorded_once()
    {
        var table = new QueueReplicaCore();
        JobDetails[] details = [new(JobConflict.Ignore, "order"), new(JobConflict.Ignore, null), new(JobConflict.Ignore, "other"), new(JobConflict.Ignore, "other")];

        table.Apply(First with { AdmissionSettings = new(1 << 20, 0, []), Extension = new(default, details, [], [new("a", ["order"], 0, 0)]) }, Time);

        Assert.Equal("other", Assert.Single(table.UnsubscribedTypes));
    }

    [Fact]
    public void The_types_of_a_departed_worker_stay_subscribed_for_ten_minutes()
    {
        var (table, number) = (new QueueReplicaCore(), 0UL);

        Assert.Equal(["old"], Subscribe(1, 0, "old"));
        Assert.Equal(["old", "new"], Subscribe(2, 0, "new"));
        Assert.Equal(["old", "new"], Subscribe(2, 0));
        Assert.Equal(["old", "new"], Subscribe(3, QueueReplicaCore.TypeRetentionMs - 1, "old"));
        Assert.Equal(["old"], Subscribe(4, QueueReplicaCore.TypeRetentionMs));
        Assert.Equal("new", Assert.Single(table.Groups[0].Policy.FormerTypes));

        string[] Subscribe(ulong session, long elapsed, params string[] types)
        {
            var command = new JobCommand(new(session, ++number, 0), new("", 0, 1, types is [] ? [] : First.WorkerHeartbeat.Offers), new(1, 0, []), [], [], [], []);
            table.Apply(command with { Extension = new(default, [], [], [new("a", types, 0, 0)]) }, Time + elapsed);
            table = new QueueReplicaCore().Load(new(table.Save()));
            return table.Groups[0].Policy.Subscription.Types;
        }
    }

    [Theory, Slow]
    [InlineData(1)]
    [InlineData(2)]
    public void A_damaged_command_is_rejected_or_applied_without_an_exception(int level)
    {
        var (random, applied) = (new Random(52), 0);
        var original = Encode(level == 2 ? Extended : Second with { Number = new(7, 3, 2), Jobs = First.Jobs, Settlements = [new(Time * 1000, Outcome.Retry, 9, "")] });
        for (var i = 0; i < 10_000; i++)
        {
            var bytes = original.ToArray();
            for (var changes = random.Next(1, 5); changes > 0; changes--)
                bytes[random.Next(bytes.Length)] = (byte)random.Next(random.Next(2) == 0 ? 5 : 256);
            if (!JobCommandCodec.Instance.TryDecode(bytes, out var command))
                continue;
            var table = Filled();
            table.Apply(command, Time + 600);
            Assert.Equal(table.Bytes, new QueueReplicaCore().Load(new(table.Save())).Bytes);
            applied++;
        }

        Assert.InRange(applied, 1000, 9000);
    }

    [Fact]
    public void An_evicted_session_cannot_repeat_a_command_but_can_send_a_new_one()
    {
        var (sessions, loaded) = (new SessionTable(capacity: 40), new SessionTable(capacity: 40));
        var first = sessions.CreateCommandNumber(100, 1);
        sessions.Record(first, [1]);
        for (var session = 0UL; session < 40; session++)
            sessions.Record(sessions.CreateCommandNumber(session, 1), [2]);

        Assert.Equal(2, loaded.Load([.. sessions.Save(), new byte[1]]));
        Assert.False(loaded.IsNew(first));
        Assert.Null(loaded.FindReply(first));
        Assert.True(loaded.IsNew(loaded.CreateCommandNumber(100, 2)));
        Assert.Equal([2], loaded.FindReply(new(39, 1, 0)));
    }

    private static byte[] Encode(JobCommand command)
    {
        var bytes = new ArrayBufferWriter<byte>();
        JobCommandCodec.Instance.Encode(command, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    private static string Hex(JobCommand command) => Convert.ToHexStringLower(Encode(command));

    private static IEnumerable<string> Hex(QueueReplicaCore table) => table.Save().Select(static piece => Convert.ToHexStringLower(piece.Span));

    private static QueueReplicaCore Filled()
    {
        var table = new QueueReplicaCore();
        table.Apply(First, Time);
        table.Apply(Second, Time + 1);
        return table;
    }
}
