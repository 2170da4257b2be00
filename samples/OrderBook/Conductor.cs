using System.Diagnostics;
using System.Globalization;

namespace OrderBook;

/// <summary>Starts all participants, prints their output, and waits for them.</summary>
internal static class Conductor
{
    /// <summary>A timeout that only a hang exceeds, even on a busy machine.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);

    /// <param name="run">Runs one participant, in this process or in a child process.</param>
    /// <param name="data">The directory in which the matchers persist the book, or null to keep it in memory.</param>
    public static async Task<int> RunAsync(Func<string, Exchange, Action<string>, CancellationToken, CancellationToken, Task> run, string? data)
    {
        using var deadline = new CancellationTokenSource(Patience);
        using var allAreDone = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token);
        var start = Stopwatch.GetTimestamp();
        Console.WriteLine(
            "Six nodes run on this machine and connect over encrypted QUIC. Three matchers replicate an order book with Raft, two traders\n"
            + "stream orders to them, and an observer receives the fills. The nodes discover each other through one seed address.\n");
        var exchange = data is null ? Exchange.New() : Exchange.KeptIn(data);
        var gateway = Start(Scenario.Gateway);
        List<Participant> all = [gateway];
        try
        {
            exchange = exchange with { Contact = await gateway.Address };
            foreach (var name in (string[])[.. Scenario.Replicas, Scenario.Observer, .. Scenario.Traders])
                all.Add(Start(name));
            await foreach (var done in Task.WhenEach(all.Select(p => p.Work)))
                await done;
            await allAreDone.CancelAsync();
            await Task.WhenAll(all.Select(p => p.Completion));
            var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"\nAll three matchers executed the same {Scenario.Orders.Length} orders and hold the same book; {seconds:F1} s."));
            Console.WriteLine("order book example complete");
            return 0;
        }
        catch (InvalidOperationException)
        {
            await deadline.CancelAsync(); // the others cannot finish either
            foreach (var participant in all)
            {
                await participant.Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (participant.Completion.Exception?.InnerException is { } failure)
                    await Console.Error.WriteLineAsync(failure.Message);
            }

            return 1;
        }

        Participant Start(string name)
        {
            var known = exchange;
            return Participant.Start(name, say => run(name, known, say, allAreDone.Token, deadline.Token));
        }
    }
}
