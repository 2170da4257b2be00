using System.ComponentModel.DataAnnotations;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using Mosaik.Collections;
using Scores = Mosaik.Collections.PriorityQueue<int, string, System.DateTimeOffset>;

namespace WebLeaderboard;

/// <summary>The web server: points are written to a replicated priority queue, and every browser of every instance sees them.</summary>
public static class Leaderboard
{
    private const int Shown = 10;

    public static WebApplication Build(int instance, string[] args)
    {
        var builder = WebApplication.CreateBuilder(args);
        builder.Configuration.AddInMemoryCollection(Local.SettingsOf(instance, builder.Configuration));
        builder.Services.AddValidation();
        builder.AddMosaikCluster("web-leaderboard").AddPriorityQueue<int, string, DateTimeOffset>("scores");
        var app = builder.Build();
        app.UseMosaikExceptionHandler(); // 503 while there is no leader; writing a score is idempotent, so clients can retry

        var page = ReadPage();
        app.MapGet("/", () => Results.Content(page, "text/html; charset=utf-8"));
        app.MapGet("/live", (Scores scores, HttpContext http) =>
        {
            // An open page would otherwise block the server's shutdown.
            http.Response.RegisterForDispose(app.Lifetime.ApplicationStopping.Register(http.Abort));
            return TypedResults.ServerSentEvents(RowsAsync(scores, http.RequestAborted));
        });
        app.MapPut("/scores", static async (Score score, Scores scores, CancellationToken end) =>
        {
            await scores.SetAsync(score.Points, score.Player, DateTimeOffset.UtcNow, end);
            return Results.NoContent();
        });
        return app;
    }

    /// <summary>Yields the rows of the table now and after every change.</summary>
    private static async IAsyncEnumerable<string> RowsAsync(Scores scores, [EnumeratorCancellation] CancellationToken end)
    {
        await foreach (var update in scores.WatchAsync(end))
            yield return string.Concat(update.Snapshot.Descending().Take(Shown).Select(RowOf));
    }

    /// <summary>Names are untrusted input, so they are HTML-encoded.</summary>
    private static string RowOf(PriorityEntry<int, string, DateTimeOffset> entry) =>
        $"<tr><td>{HtmlEncoder.Default.Encode(entry.Key)}</td><td>{entry.Priority}</td><td>{entry.Value:HH:mm:ss}</td></tr>";

    private static string ReadPage()
    {
        using var page = new StreamReader(Assembly.GetExecutingAssembly().GetManifestResourceStream("page.html")!); // built in
        return page.ReadToEnd();
    }

    public sealed record Score([Required, StringLength(40)] string Player, [Range(0, 1_000_000)] int Points);
}
