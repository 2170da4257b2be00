using System.Globalization;
using Mosaik.Hosting.Tests.Web;

namespace Mosaik.Integrations.Tests.Processes;

/// <summary>
/// Runs all integrations of docs/web together in three processes, through failures and restarts. It is one scenario, because each process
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
    public async Task All_pieces_go_on_through_a_cut_a_killed_server_a_rolling_restart_and_the_death_of_all()
    {
        await _service.StartAsync();
        await _service.AskAsync(0, "/visit/as/ann");
        await UseAllAsync("started");
        await _service.AskAsync(0, "/alarm/first");

        await ChatAsync(cut: TimeSpan.FromSeconds(12));
        await UseAllAsync("after the cut");

        await KillOneAsync();
        await UseAllAsync("after the kill");
        await _service.StartAsync();

        // Nobody uses the session or writes the setting while all three are replaced.
        foreach (var place in _service.Running)
        {
            await _service.StopAsync(place);
            await _service.StartAsync();
        }

        await UseAllAsync("after the rolling restart");
        await _service.AskAsync(1, "/alarm/second");

        // Keys, settings, fencing tokens, the membership table, grain state and reminders are persisted. Sessions are not.
        Array.ForEach(_service.Running, _service.Kill);
        await _service.StartAsync();
        _visits = 0;
        await UseAllAsync("after the death of all");
        await BusyMachine.UntilAsync(async () => (await _service.AskAllAsync("/alarm")).Contains("first,second"), "the reminder activates its grain");
        await Task.WhenAll(_service.Running.Select(_service.StopAsync));
    }

    private async Task UseAllAsync(string when)
    {
        output.WriteLine($"{DateTime.Now:HH:mm:ss.fff} {when}");
        await VisitAsync();
        await Task.WhenAll([ChatAsync(), LockInTurnAsync(), FindGrainAsync(), CountTogetherAsync(), ChangeSettingAsync(), CallByNameAsync(), .. Caches.Select(RemoveAsync)]);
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
        Assert.Equal("", await _service.AskAsync((victim + 2) % 3, "/lock/1"));
        Assert.False(inheriting.IsCompleted, "two have the lock");

        _service.Kill(victim);
        await Task.WhenAll([inheriting, VisitAsync(), ChatAsync(), .. entries.Select(UntilForgottenAsync)]);
        await _service.AskAsync(heir, "/unlock");
    }

    private async Task VisitAsync()
    {
        foreach (var place in _service.Running)
            Assert.Equal($"ann {++_visits}", await _service.AskAsync(place, "/visit"));
    }

    /// <summary>
    /// One client per server sends messages, optionally during a partition. Every client must receive each message once, in its sender's
    /// order.
    /// </summary>
    private async Task ChatAsync(TimeSpan? cut = null)
    {
        const int Rounds = 10;
        var clients = await Task.WhenAll(_service.Running.Select(async place => await ChatClient.ConnectAsync(new Uri(await _service[place].Url))));
        try
        {
            if (cut is not null)
                await _service.AskAsync(WebService.Cuttable, "/cut/true");
            var end = Task.Delay(cut ?? TimeSpan.Zero);
            var said = Array.ConvertAll(clients, static client => Enumerable.Range(0, Rounds).Select(round => $"{client.Id} {round}").ToList());
            for (var round = 0; round < Rounds; round++)
                await Task.WhenAll(clients.Select((client, i) => client.SayAsync(said[i][round])));
            await end;
            if (cut is not null)
                await _service.AskAsync(WebService.Cuttable, "/cut/false");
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
        var places = _service.Running;
        foreach (var (place, other) in places.Zip([.. places[1..], places[0]]))
        {
            await LockAsync(place);
            Assert.Equal("", await _service.AskAsync(other, "/lock/0"));
            await _service.AskAsync(place, "/unlock");
        }
    }

    private async Task LockAsync(int place)
    {
        var token = long.Parse(await _service.AskAsync(place, $"/lock/{BusyMachine.Patience.TotalSeconds}"), CultureInfo.InvariantCulture);
        Assert.True(token > _fencingToken, $"the fencing token {token} comes after {_fencingToken}");
        _fencingToken = token;
    }

    /// <summary>
    /// Waits until the live silos match the running replicas and all reach the same grain activation. Returns that activation's slot.
    /// </summary>
    private async Task<int> FindGrainAsync()
    {
        await _service.UntilAllSayAsync("/silos", $"{_service.Running.Length}");
        string?[] homes = [];
        await BusyMachine.UntilAsync(async () => (homes = [.. (await _service.AskAllAsync("/grain")).Distinct()]) is [not null]);
        return Assert.Single(_service.Running, place => _service[place].Name == homes[0]);
    }

    /// <summary>Checks the shared rate limit. Retries, because just after a partition two leaders can each grant the full limit.</summary>
    private Task CountTogetherAsync() => BusyMachine.UntilAsync(async () =>
    {
        var path = $"/limited/{NewName()}";
        var answers = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => _service.AskAllAsync(path)));
        return answers.SelectMany(static round => round).Count(static answer => answer == "passed") == 10;
    });

    private async Task ChangeSettingAsync()
    {
        await _service.UntilAllSayAsync("/setting", _color);
        _color = NewName();
        await BusyMachine.UntilAsync(async () => await _service.TryAskAsync(_service.Running[^1], $"/setting/{_color}") is not null);
        await _service.UntilAllSayAsync("/setting", _color);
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
                    names.Add(await _service.TryAskAsync(_service.Running[0], path));
                return names.SetEquals(_service.Running.Select(place => _service[place].Name));
            });
        }
    }

    private async Task RemoveAsync(string cache)
    {
        foreach (var place in _service.Running)
        {
            var entry = await FillAsync(cache);
            await _service.AskAsync(place, $"{entry}/remove");
            await UntilForgottenAsync(entry);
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
            await _service.AskAllAsync(entry, source: "old");
            return (await _service.AskAllAsync(entry, source: "new")).All(static text => text == "old");
        });
        return entry;
    }

    private Task UntilForgottenAsync(string entry) =>
        BusyMachine.UntilAsync(async () => (await _service.AskAllAsync(entry, source: "new")).All(static text => text == "new"), $"all forget {entry}");

    private string NewName() => $"n{Interlocked.Increment(ref _names)}";
}
