using System.Net;
using System.Text.Json;
using System.Threading.Channels;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests.Jobs;

[Slow]
public sealed class JobsCommandTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Dead_letters_are_listed_requeued_and_removed(bool isPostcard)
    {
        await using var node = await Network.StartAsync("jobs", new NetworkOptions { Replicas = 1, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        await using var queue = node.Jobs.WorkQueue<Mail>(
            "mails", new() { Format = isPostcard ? DatumFormat.Postcard : null, WriteTimeout = BusyMachine.Patience, Lease = BusyMachine.Patience });
        var (handled, deliveries) = (Channel.CreateUnbounded<long>(), 0);
        var worker = queue.ProcessAsync(async (job, stop) =>
        {
            if (++deliveries > 2)
                await Task.Delay(Timeout.Infinite, stop);
            await job.FailAsync("no \u001b[31mmailbox");
            await handled.Writer.WriteAsync(job.Number, stop);
        });
        foreach (var to in (string[])["ann", "bob"])
        {
            await queue.EnqueueAsync(new Mail(to));
            await handled.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Patience);
        }

        var dead = (await RunAsync("dead", "mails")).Output;
        Assert.Contains("""{"To":"bob"}""", dead, StringComparison.Ordinal);
        Assert.Contains("mailbox", dead, StringComparison.Ordinal);
        Assert.DoesNotContain('\u001b', dead);
        if (isPostcard)
            return;
        Assert.Equal(2, JsonElement.Parse((await RunAsync("list", "--json")).Output).GetProperty("dead").GetInt32());
        Assert.Equal("requeued 1 dead letter\n", (await RunAsync("requeue", "mails", "1")).Output);
        Assert.Equal("ann", JsonElement.Parse((await RunAsync("running", "mails", "--json")).Output).GetProperty("value").GetProperty("To").GetString());
        Assert.Contains("has no consumer group 'other'", (await RunAsync("remove", "mails", "--all", "--group", "other")).Errors, StringComparison.Ordinal);
        Assert.Contains("still has workers", (await RunAsync("remove-group", "mails", "default")).Errors, StringComparison.Ordinal);
        Assert.Contains("or --all", (await RunAsync("remove", "mails")).Errors, StringComparison.Ordinal);
        Assert.Contains("or --all", (await RunAsync("remove", "mails", "first")).Errors, StringComparison.Ordinal);
        Assert.Equal("removed 1 dead letter\n", (await RunAsync("remove", "mails", "--all")).Output);
        Assert.False(worker.IsCompleted);

        Task<ToolCall> RunAsync(params string[] words) => ToolCall.RunAsync(
            ["jobs", .. words, "-n", "jobs", "-l", "127.0.0.1:0", "-p", $"{node.Local.Id}@{node.Local.Address.EndPoints.First()}", "--wait", "100s"]);
    }

    public sealed record Mail(string To);
}
