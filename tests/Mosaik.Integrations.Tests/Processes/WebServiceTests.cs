using System.Globalization;
using Mosaik.Hosting.Tests.Web;

namespace Mosaik.Integrations.Tests.Processes;

/// <summary>
/// Runs all integrations of docs/integrations together in three processes, through failures and restarts. It is one scenario, because each process
/// start takes seconds.
/// </summary>
[Slow]
public sealed class WebServiceTests(ITestOutputHelper output) : IDisposable
{
    private static readonly string[] Caches = ["hybrid", "output", "fusion"];

    private readonly WebService _service = new();
    private string _color = "";
    private long _fencingToken;
    private int _visits, _names;

    public void Dispose()
    {
        output.WriteLine(_service.Log);
        _service.Dispose();
    }

    [Fact]
    public async Task All_integrations_survive_a_partition_a_kill_a_rolling_restart_and_a_full_outage()
    {
        await _service.StartAsync();
        await _service.GetAsync(0, "/visit/as/ann");
        await UseAllAsync("started");
        await _service.GetAsync(0, "/alarm/first");

        await ChatAsync(partition: TimeSpan.FromSeconds(12));
        await UseAllAsync("after the cut");

        await KillOneAsync();
        await UseAllAsync("after the kill");
        await _service.StartAsync();

        // Nobody uses the session or writes the setting while all three are replaced.
        foreach (var slot in _service.Running)
        {
            await _service.StopAsync(slot);
            await _service.StartAsync();
        }

        await UseAllAsync("after the rolling restart");
        await _service.GetAsync(1, "/alarm/second");

        // Keys, settings, fencing tokens, the membership table, grain state and reminders are persisted. Sessions are not.
        Array.ForEach(_service.Running, _service.Kill);
        await _service.StartAsync();
        _visits = 0;
        await UseAllAsync("after the death of all");
        await BusyMachine.UntilAsync(async () => (await _service.GetFromAllAsync("/alarm")).Contains("first,second"), "the reminder activates its grain");
        await Task.WhenAll(_service.Running.Select(_service.StopAsync));
    }

    private async Task UseAllAsync(string when)
    {
        output.WriteLine($"{DateTime.Now:HH:mm:ss.fff} {when}");
        await VisitAsync();
        await Task.WhenAll([ChatAsync(), LockInTurnAsync(), FindGrainAsync(), CheckSharedLimitAsync(), ChangeSettingAsync(), CallByNameAsync(), .. Caches.Select(RemoveAsync)]);
    }

    /// <summary>
    /// Kills the replica that hosts the grain and holds the lock. The others must assume that they missed its cache invalidations.
    /// </summary>
    private async Task KillOneAsync()
    {
        var victim = await FindGrainAsync();
        var heir = (victim + 1) % 3;

        // HybridCache has its invalidations acknowledged, so a crash loses none and clears nothing.
        var entries = await Task.WhenAll(Caches.Where(static cache => cache != "hybrid").Select(FillAsync));
        await LockAsync(victim);
        var inheriting = LockAsync(heir);
        Assert.Equal("", await _service.GetAsync((victim + 2) % 3, "/lock/1"));
        Assert.False(inheriting.IsCompleted, "two have the lock");

        _service.Kill(victim);
        await Task.WhenAll([inheriting, VisitAsync(), ChatAsync(), .. entries.Select(UntilInvalidatedAsync)]);
        await _service.GetAsync(heir, "/unlock");
    }

    private async Task VisitAsync()
    {
        foreach (var slot in _service.Running)
            Assert.Equal($"ann {++_visits}", await _service.GetAsync(slot, "/visit"));
    }

    /// <summary>
    /// One client per server sends messages, optionally during a partition. Every client must receive each message once, in its sender's
    /// order.
    /// </summary>
    private async Task ChatAsync(TimeSpan? partition = null)
    {
        const int Rounds = 10;
        var clients = await Task.WhenAll(_service.Running.Select(async slot => await ChatClient.ConnectAsync(new Uri(await _service[slot].Url))));
        try
        {
            if (partition is not null)
                await _service.GetAsync(WebService.IsolatableSlot, "/cut/true");
            var end = Task.Delay(partition ?? TimeSpan.Zero);
            var said = Array.ConvertAll(clients, static client => Enumerable.Range(0, Rounds).Select(round => $"{client.Id} {round}").ToList());
            for (var round = 0; round < Rounds; round++)
                await Task.WhenAll(clients.Select((client, i) => client.SayAsync(said[i][round])));
            await end;
            if (partition is not null)
                await _service.GetAsync(WebService.IsolatableSlot, "/cut/false");
            foreach (var client in clients)
            {
                var heard = await client.TakeAsync(Rounds * clients.Length);
                Assert.All(said, texts => Assert.Equal(texts, heard.Where(texts.Contains)));
            }
        }
        finally
        {
            await Task.WhenAll(clients.Select(static client => client.DisposeAsync().AsTask()));
        }
    }

    private async Task LockInTurnAsync()
    {
        var slots = _service.Running;
        foreach (var (slot, other) in slots.Zip([.. slots[1..], slots[0]]))
        {
            await LockAsync(slot);
            Assert.Equal("", await _service.GetAsync(other, "/lock/0"));
            await _service.GetAsync(slot, "/unlock");
        }
    }

    private async Task LockAsync(int slot)
    {
        var token = long.Parse(await _service.GetAsync(slot, $"/lock/{BusyMachine.Timeout.TotalSeconds}"), CultureInfo.InvariantCulture);
        Assert.True(token > _fencingToken, $"the fencing token {token} comes after {_fencingToken}");
        _fencingToken = token;
    }

    /// <summary>
    /// Waits until the live silos match the running replicas and all reach the same grain activation. Returns that activation's slot.
    /// </summary>
    private async Task<int> FindGrainAsync()
    {
        await _service.UntilAllReturnAsync("/silos", $"{_service.Running.Length}");
        string?[] homes = [];
        await BusyMachine.UntilAsync(async () => (homes = [.. (await _service.GetFromAllAsync("/grain")).Distinct()]) is [not null]);
        return Assert.Single(_service.Running, slot => _service[slot].Name == homes[0]);
    }

    /// <summary>Checks the shared rate limit. Retries, because just after a partition two leaders can each grant the full limit.</summary>
    private Task CheckSharedLimitAsync() => BusyMachine.UntilAsync(async () =>
    {
        var path = $"/limited/{NewName()}";
        var answers = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => _service.GetFromAllAsync(path)));
        return answers.SelectMany(static round => round).Count(static answer => answer == "passed") == 10;
    });

    private async Task ChangeSettingAsync()
    {
        await _service.UntilAllReturnAsync("/setting", _color);
        _color = NewName();
        await BusyMachine.UntilAsync(async () => await _service.TryGetAsync(_service.Running[^1], $"/setting/{_color}") is not null);
        await _service.UntilAllReturnAsync("/setting", _color);
    }

    /// <summary>Requests from an <see cref="HttpClient"/> and from YARP are balanced over exactly the running replicas.</summary>
    private async Task CallByNameAsync()
    {
        foreach (var path in (string[])["/called", "/proxied"])
        {
            await BusyMachine.UntilAsync(async () =>
            {
                HashSet<string?> names = [];
                for (var i = 0; i < 4; i++)
                    names.Add(await _service.TryGetAsync(_service.Running[0], path));
                return names.SetEquals(_service.Running.Select(slot => _service[slot].Name));
            });
        }
    }

    private async Task RemoveAsync(string cache)
    {
        foreach (var slot in _service.Running)
        {
            var entry = await FillAsync(cache);
            await _service.GetAsync(slot, $"{entry}/remove");
            await UntilInvalidatedAsync(entry);
        }
    }

    /// <summary>
    /// Caches a new entry on all replicas, and returns its path. Retries, because caches are cleared repeatedly for a few seconds after a
    /// peer is lost.
    /// </summary>
    private async Task<string> FillAsync(string cache)
    {
        var entry = "";
        await BusyMachine.UntilAsync(async () =>
        {
            entry = $"/{cache}/{NewName()}";
            await _service.GetFromAllAsync(entry, source: "old");
            return (await _service.GetFromAllAsync(entry, source: "new")).All(static text => text == "old");
        });
        return entry;
    }

    private Task UntilInvalidatedAsync(string entry) =>
        BusyMachine.UntilAsync(async () => (await _service.GetFromAllAsync(entry, source: "new")).All(static text => text == "new"), $"all forget {entry}");

    private string NewName() => $"n{Interlocked.Increment(ref _names)}";
}
