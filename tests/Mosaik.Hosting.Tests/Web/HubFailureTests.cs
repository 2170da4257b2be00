using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Real SignalR clients while servers are partitioned, replaced, or configured differently.</summary>
public sealed class HubFailureTests
{
    [Fact, Slow]
    public async Task Nothing_is_lost_in_a_twelve_second_partition_or_a_rolling_restart()
    {
        const int Rounds = 48;
        var servers = await ChatServer.StartThreeAsync();
        var clients = await Task.WhenAll(servers.Select(static server => ChatClient.ConnectAsync(server.Url)));
        try
        {
            await BusyMachine.UntilAsync(() => servers[0].Manager.Backplane.GetCandidateServers(clients[2].Id).Contains((servers[2].NodeId, true)));
            servers[2].Socket!.IsCut = true;
            var joining = servers[0].Hub.Groups.AddToGroupAsync(clients[2].Id, "late");
            var cut = Task.Delay(TimeSpan.FromSeconds(12));
            for (var round = 0; round < Rounds; round++)
            {
                await Task.WhenAll(clients.Select((client, i) => client.SayAsync($"{i} {round}")));
                await Task.WhenAny(cut, Task.Delay(250));
            }

            // Each side of the partition has kept delivering its own messages.
            var during = await Task.WhenAll(clients.Select(static (client, i) => client.TakeAsync(i == 2 ? Rounds : 2 * Rounds)));
            Assert.All(during[2], static text => Assert.StartsWith("2 ", text));
            await cut;
            servers[2].Socket!.IsCut = false;
            for (var i = 0; i < 3; i++)
            {
                List<string> heard = [.. during[i], .. await clients[i].TakeAsync((3 * Rounds) - during[i].Count)];
                for (var from = 0; from < 3; from++)
                    Assert.Equal(Enumerable.Range(0, Rounds).Select(round => $"{from} {round}"), heard.Where(text => text[0] == '0' + from));
            }

            await Assert.ThrowsAsync<TimeoutException>(() => joining); // its outcome was unknown, and it took effect after the partition
            await servers[0].Hub.Clients.Group("late").SendAsync("said", "joined");
            Assert.Equal("joined", await clients[2].NextAsync());

            for (var i = 0; i < 3; i++)
            {
                var (one, other) = (clients[(i + 1) % 3], clients[(i + 2) % 3]);
                await servers[i].Hub.Clients.All.SendAsync("said", "last word");
                await clients[i].DisposeAsync();
                await servers[i].DisposeAsync();
                Assert.Empty(await one.UntilAsync("last word"));
                await one.SayAsync("meanwhile");
                Assert.Equal(["last word"], await other.UntilAsync("meanwhile"));
                Assert.Empty(await one.UntilAsync("meanwhile"));

                // The new server sends before the others can have discovered it.
                servers[i] = await ChatServer.StartAsync(servers[(i + 1) % 3].NodeAddress);
                await servers[i].Hub.Clients.All.SendAsync("said", "first word");
                clients[i] = await ChatClient.ConnectAsync(servers[i].Url);
                Assert.Empty(await one.UntilAsync("first word"));
                Assert.Empty(await other.UntilAsync("first word"));
                await other.SayAsync("welcome");
                foreach (var client in clients)
                    Assert.DoesNotContain("first word", await client.UntilAsync("welcome"));
                await servers[i].WaitForPeersAsync(2);
            }
        }
        finally
        {
            await Task.WhenAll(clients.Select(static client => client.DisposeAsync().AsTask()));
            await Task.WhenAll(servers.Select(static server => server.DisposeAsync().AsTask()));
        }
    }

    [Fact, Slow]
    public async Task A_group_change_for_a_closed_connection_does_not_wait_for_an_unreachable_server_and_is_logged()
    {
        var servers = await ChatServer.StartThreeAsync();
        try
        {
            await using var client = await ChatClient.ConnectAsync(servers[2].Url);
            await BusyMachine.UntilAsync(() => servers[0].Manager.Backplane.GetCandidateServers(client.Id).Contains((servers[2].NodeId, true)));
            await BusyMachine.UntilAsync(() => servers[0].Manager.Backplane.GetCandidateServers("gone").Count == 0); // it holds leases
            using var listener = CountUnconfirmed(servers[0], out var unconfirmed);
            servers[2].Socket!.IsCut = true;
            await BusyMachine.UntilAsync(() => servers[0].Manager.Backplane.GetCandidateServers("gone\nforged").Contains((servers[2].NodeId, false)));
            await servers[0].Hub.Groups.RemoveFromGroupAsync("gone\nforged", "room");
            await servers[0].Log.UntilAsync("no reachable server has the connection 'gone\\u000Aforged'");
            await Assert.ThrowsAsync<TimeoutException>(() => servers[0].Hub.Groups.RemoveFromGroupAsync(client.Id, "room"));
            Assert.Equal([$"{typeof(ChatHub)} assumed_closed 1", $"{typeof(ChatHub)} failed 1"], unconfirmed);
            servers[2].Socket!.IsCut = false;
        }
        finally
        {
            await Task.WhenAll(servers.Select(static server => server.DisposeAsync().AsTask()));
        }
    }

    [Fact, Slow]
    public async Task A_pending_client_result_fails_when_the_failure_detector_loses_its_server_and_is_counted()
    {
        await using var asker = await ChatServer.StartAsync("");
        await using var owner = await ChatServer.StartAsync(asker.NodeAddress, canBeIsolated: true);
        await Task.WhenAll(asker.WaitForPeersAsync(1), owner.WaitForPeersAsync(1));
        await using var client = await ChatClient.ConnectAsync(owner.Url);
        using var listener = CountUnconfirmed(asker, out var unconfirmed);
        var never = new TaskCompletionSource<int>();
        client.Connection.On("wait", () => never.Task);
        var result = asker.Hub.Clients.Client(client.Id).InvokeAsync<int>("wait", default);
        await BusyMachine.UntilAsync(() => asker.Manager.Backplane.Requests.GetPendingResultOwners().Count == 1);

        owner.Socket!.IsCut = true;
        var error = await Assert.ThrowsAsync<IOException>(() => result.WaitAsync(BusyMachine.Timeout));
        Assert.Contains("has crashed or is unreachable", error.Message);
        Assert.DoesNotContain(asker.Log, static line => line.Contains("may have missed messages", StringComparison.Ordinal)); // no connection has timed out
        Assert.Equal([$"{typeof(ChatHub)} failed 1"], unconfirmed);
        owner.Socket.IsCut = false;
        never.SetResult(0);
    }

    [Fact]
    public async Task A_new_server_reaches_a_connection_with_its_first_call_and_any_text_names_a_group()
    {
        await using var server = await ChatServer.StartAsync("");
        await using var client = await ChatClient.ConnectAsync(server.Url);
        string[] groups = ["half \uD83D", new string('x', 100_000)];
        await using (var job = await ChatServer.StartAsync(server.NodeAddress))
        {
            foreach (var group in groups)
            {
                await job.Hub.Groups.AddToGroupAsync(client.Id, group);
                await job.Hub.Clients.Group(group + "y").SendAsync("said", "another group");
                await job.Hub.Clients.Group(group).SendAsync("said", "hello");
            }
        }

        Assert.Equal(["hello", "hello"], await client.TakeAsync(2));
    }

    [Fact]
    public async Task A_client_whose_protocol_another_server_lacks_stays_and_the_log_says_what_it_misses()
    {
        await using var plain = await ChatServer.StartAsync("", hasMessagePack: false);
        await using var server = await ChatServer.StartAsync(plain.NodeAddress);
        await using var client = await ChatClient.ConnectAsync(server.Url, speaksMessagePack: true);
        await plain.Hub.Clients.All.SendAsync("said", "only in JSON");
        await server.Log.UntilAsync("does not support its hub protocol messagepack");
        await client.SayAsync("still here");
        Assert.Equal("still here", await client.NextAsync());
    }

    private static MeterListener CountUnconfirmed(ChatServer server, out ConcurrentQueue<string> measurements)
    {
        var (factory, seen) = (server.Services.GetRequiredService<IMeterFactory>(), measurements = new());
        var listener = new MeterListener
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (instrument.Name == "mosaik.signalr.unconfirmed" && instrument.Meter.Scope == factory)
                    self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>((_, count, tags, _) =>
        {
            var labels = tags.ToArray().ToDictionary();
            seen.Enqueue($"{labels["hub"]} {labels["result"]} {count}");
        });
        listener.Start();
        return listener;
    }
}
