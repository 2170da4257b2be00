using System.Net;
using System.Net.Http.Json;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The web leaderboard sample: the pages of all its servers show the same scores, live.</summary>
[Slow]
public sealed class WebLeaderboardTests
{
    [Fact]
    public async Task Every_instance_shows_scores_submitted_to_another()
    {
        var (http, udp) = (FreePorts.Tcp(3), FreePorts.Udp(3));
        using var client = new HttpClient { Timeout = BusyMachine.Timeout };
        await using var servers = ToolProcess.Sample("WebLeaderboard", "--HttpPort", $"{http}", "--UdpPort", $"{udp}");
        using var one = await LiveAsync(1);
        using var two = await LiveAsync(2);

        await PutAsync(1, "ann", 70);
        await PutAsync(2, "<script>alert(1)</script>", 90);
        await WaitForCellsAsync(one, "&lt;script&gt;alert(1)&lt;/script&gt;", "90", "ann", "70");
        await WaitForCellsAsync(two, "&lt;script&gt;alert(1)&lt;/script&gt;", "90", "ann", "70");
        await PutAsync(3, "ann", 100);
        await WaitForCellsAsync(one, "ann", "100", "&lt;script&gt;alert(1)&lt;/script&gt;", "90");

        using var refused = await client.PutAsJsonAsync(UrlOf(1, "scores"), new Score("ann", -1));
        Assert.Equal(HttpStatusCode.BadRequest, refused.StatusCode);
        Assert.Contains("new EventSource('live')", await client.GetStringAsync(UrlOf(1, "")), StringComparison.Ordinal);

        // Open event streams do not block the shutdown.
        servers.Interrupt();
        Assert.True(await servers.ExitAsync() == 0, servers.Errors + servers.Output);

        Uri UrlOf(int instance, string path) => new($"http://127.0.0.1:{http + instance}/{path}");

        Task PutAsync(int instance, string player, int points) => PutScoreAsync(client, UrlOf(instance, "scores"), new Score(player, points));

        // Opens the page's event stream, and retries until the server is up.
        async Task<StreamReader> LiveAsync(int instance)
        {
            for (var deadline = DateTime.UtcNow + BusyMachine.Timeout; DateTime.UtcNow < deadline; await Task.Delay(100))
            {
                try
                {
                    return new StreamReader(await client.GetStreamAsync(UrlOf(instance, "live")));
                }
                catch (HttpRequestException)
                {
                    // Not started yet.
                }
            }

            throw new TimeoutException($"no answer\n{servers.Errors}\n{servers.Output}");
        }
    }

    [Fact]
    public async Task A_browser_shows_scores_submitted_to_another_instance_and_escapes_markup()
    {
        Assert.SkipWhen(Browser.Path is null, "needs a browser: apt-get install chromium");
        const string markup = "<b>not bold</b>";
        var (http, udp) = (FreePorts.Tcp(3), FreePorts.Udp(3));
        await using var servers = ToolProcess.Sample("WebLeaderboard", "--HttpPort", $"{http}", "--UdpPort", $"{udp}");
        await servers.OutputAsync(output => output.Contains($"Now listening on: http://127.0.0.1:{http + 1}", StringComparison.Ordinal), "its address");
        await using var browser = await Browser.OpenAsync($"http://127.0.0.1:{http + 1}/");
        using var client = new HttpClient { Timeout = BusyMachine.Timeout };
        await servers.OutputAsync(output => output.Contains($"Now listening on: http://127.0.0.1:{http + 2}", StringComparison.Ordinal), "its address");
        await PutScoreAsync(client, new Uri($"http://127.0.0.1:{http + 2}/scores"), new Score(markup, 90));
        await browser.UntilAsync("document.getElementById('rows').innerText", text => text.StartsWith(markup + "\t90\t", StringComparison.Ordinal));

        // Now submit a score through the page's form. It is resubmitted until it appears, because it fails while there is no leader.
        await browser.UntilAsync(
            "player.value = 'ann'; points.value = '70'; form.requestSubmit(); document.getElementById('rows').innerText",
            static text => text.Contains("ann\t70\t", StringComparison.Ordinal));
    }

    /// <summary>Submits a score, and retries while there is no leader.</summary>
    private static async Task PutScoreAsync(HttpClient client, Uri scores, Score score)
    {
        HttpStatusCode status;
        do
        {
            using var response = await client.PutAsJsonAsync(scores, score);
            status = response.StatusCode;
        }
        while (status == HttpStatusCode.ServiceUnavailable);
        Assert.Equal(HttpStatusCode.NoContent, status);
    }

    /// <summary>Reads events until the table cells of an event equal <paramref name="cells"/>, ignoring the time column.</summary>
    private static async Task WaitForCellsAsync(StreamReader live, params string[] cells)
    {
        using var deadline = new CancellationTokenSource(BusyMachine.Timeout);
        while (await live.ReadLineAsync(deadline.Token) is { } line)
        {
            string[] found = [.. line.Split("<td>").Skip(1).Select(static cell => cell.Split("</td>")[0]).Where(static (_, i) => i % 3 != 2)];
            if (found.SequenceEqual(cells))
                return;
        }

        Assert.Fail("the server ended the events");
    }

    private sealed record Score(string Player, int Points);
}
