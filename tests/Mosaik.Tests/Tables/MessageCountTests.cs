using System.Diagnostics.Metrics;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Counts the messages that three replicas exchange, in virtual time.</summary>
public sealed class MessageCountTests : IDisposable
{
    private static readonly NetworkId NetworkName = "message counts";

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Followers_skip_the_response_to_a_commit_but_confirm_a_read_at_once() => _world.Run(async () =>
    {
        var leader = (await OpenAsync(tableCount: 1)).Single(static table => table.SharedInstance.Group.IsLeader);
        var messages = await CountAsync(async () =>
        {
            for (var i = 0; i < 100; i++)
            {
                await leader.SetAsync(i, i);
                await _world.DelayAsync(TimeSpan.FromMilliseconds(5));
            }
        });

        // Each follower receives the entry and the commit index, and responds once.
        Assert.InRange(messages, 600, 650);
        var start = _world.Time.GetTimestamp();
        await leader.GetAsync(0);
        Assert.InRange(_world.Time.GetElapsedTime(start).TotalMilliseconds, 2, 5);
    });

    [Fact]
    public void Idle_tables_share_their_heartbeats_and_clock_probes() => _world.Run(async () =>
    {
        var tables = await OpenAsync(tableCount: 10);
        var minute = TimeSpan.FromMinutes(1);
        var pulses = (long)(6 * (minute / tables[0].SharedInstance.Group.Options.Consensus.HeartbeatInterval));

        // Shared probes need 48 messages, and probes per table would need 480. Each table also carries about 24 peer entry announcements.
        Assert.InRange(await CountAsync(async () => await _world.DelayAsync(minute)) - pulses, 48, 350);
    });

    private static async Task<long> CountAsync(Func<Task> work)
    {
        var (count, label) = (0L, new KeyValuePair<string, object?>("network", NetworkName.ToString("S", null)));
        using var listener = new MeterListener();
        listener.InstrumentPublished = static (instrument, self) =>
        {
            if (instrument.Name == "mosaik.groups.bonds.messages.sent")
                self.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, value, tags, _) => Interlocked.Add(ref count, tags.Contains(label) ? value : 0));
        listener.Start();
        await work();
        return Interlocked.Read(ref count);
    }

    private async Task<List<Table<int, int>>> OpenAsync(int tableCount)
    {
        _world.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(1), MaxLatency = TimeSpan.FromMilliseconds(1) };
        List<Table<int, int>> tables = [];
        for (var replica = 0; replica < 3; replica++)
        {
            var node = await _world.StartAsync(NetworkName, new NetworkOptions { Replicas = 3 });
            tables.AddRange(Enumerable.Range(0, tableCount).Select(i => node.Collections.Table<int, int>($"t{i}")));
        }

        foreach (var table in tables)
            await table.SharedInstance.Group.When.RosterComplete();
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        return tables;
    }
}
