using System.Net;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The stock service sample: three web servers share one stock, and are restarted while customers buy.</summary>
[Slow]
public sealed class StockServiceTests
{
    private const int Apples = 90;

    [Fact]
    public async Task A_replica_that_is_interrupted_while_its_node_starts_does_not_crash()
    {
        await using var replica = ToolProcess.Sample(
            "StockService", "1", "--HttpPort", $"{FreePorts.Tcp(3)}", "--UdpPort", $"{FreePorts.Udp(3)}", "--Logging:LogLevel:Mosaik=Information");
        await replica.OutputAsync(static text => text.Contains("Listening on", StringComparison.Ordinal), "the port of its node");
        replica.Interrupt();
        Assert.Equal(0, await replica.ExitAsync());
    }

    [Fact]
    public async Task Nothing_is_oversold_when_a_replica_is_killed()
    {
        await using var shop = new Shop();
        Assert.Equal(new Receipt(true, Apples), await shop.OrderAsync("deliveries", 1, Apples));
        await BusyMachine.UntilAsync(() => shop.IsReadyAsync(2)); // its node votes before its web server listens
        Assert.Equal(HttpStatusCode.BadRequest, await shop.TryReserveAsync(2, -1));

        var half = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var sold = 0;
        var customers = Enumerable.Range(1, 3).Select(async replica =>
        {
            while (await shop.OrderAsync("reservations", replica, 1) is { IsAccepted: true })
            {
                if (Interlocked.Increment(ref sold) == Apples / 2)
                    half.SetResult();
            }
        }).ToArray();
        await half.Task.WaitAsync(BusyMachine.Timeout);
        await shop.KillAsync(1);
        await Task.WhenAll(customers).WaitAsync(BusyMachine.Timeout);
        Assert.Equal(Apples, sold);

        // The restarted replica catches up before it answers.
        shop.Start(1);
        Assert.Equal(new Receipt(false, 0), await shop.OrderAsync("reservations", 1, 1, failOver: false));
    }

    /// <summary>Replacing every replica also replaces the leader.</summary>
    [Theory]
    [InlineData(false), InlineData(true)]
    public async Task Replicas_are_replaced_one_after_the_other_while_customers_buy(bool areKilled)
    {
        const int Plenty = 1_000_000;
        await using var shop = new Shop();
        await shop.OrderAsync("deliveries", 1, Plenty);
        using var closing = new CancellationTokenSource();
        var sold = 0;
        var customers = Enumerable.Range(1, 3).Select(async replica =>
        {
            while (!closing.IsCancellationRequested)
            {
                Assert.True((await shop.OrderAsync("reservations", replica, 1)).IsAccepted);
                Interlocked.Increment(ref sold);
            }
        }).ToArray();
        for (var replica = 1; replica <= 3; replica++)
        {
            await (areKilled ? shop.KillAsync(replica) : shop.StopAsync(replica));
            shop.Start(replica);
            using var patience = new CancellationTokenSource(BusyMachine.Timeout);
            bool isReady;
            do
            {
                Assert.False(patience.IsCancellationRequested, $"Replica {replica} has not become ready.");

                // Whether or not the replica is ready, its answer must reflect all earlier sales.
                var before = Volatile.Read(ref sold);
                isReady = await shop.IsReadyAsync(replica);
                if (await shop.StockAsync(replica) is { } left)
                    Assert.InRange(left, 1, Plenty - before);
                else
                    await Task.Delay(100);
            }
            while (!isReady);
        }

        await closing.CancelAsync();
        await Task.WhenAll(customers).WaitAsync(BusyMachine.Timeout);

        // A strong read gets no answer during an election. The first answer must be exact.
        int? remaining = null;
        await BusyMachine.UntilAsync(async () => (remaining = await shop.StockAsync(1)) is not null);
        Assert.Equal(Plenty - sold, remaining);
    }
}
