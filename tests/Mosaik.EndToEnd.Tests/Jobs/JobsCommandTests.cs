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
        await using var node = await ProtocolNode.StartAsync("jobs", new NetworkOptions { Replicas = 1, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        await using var queue = node.Jobs.WorkQueue<Mail>(
            "mails", new() { Format = isPostcard ? DatumFormat.Postcard : null, WriteTimeout = BusyMachine.Timeout, Lease = BusyMachine.Timeout });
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
            await handled.Reader.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);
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

    [Fact]
    public async Task Jobs_and_schedules_are_listed_and_controlled()
    {
        await using var node = await ProtocolNode.StartAsync("jobs", new NetworkOptions { Replicas = 1, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        await using var queue = node.Jobs.WorkQueue<Mail>("mails", new() { WriteTimeout = BusyMachine.Timeout });
        foreach (var to in (string[])["ann", "bob", "cy"])
            await queue.EnqueueAsync(new Mail(to), new() { Id = to, Delay = TimeSpan.FromDays(1), Headers = new Dictionary<string, string> { ["tenant"] = to } });
        await queue.SetScheduleAsync("tenant/7", "0 6 29 2 *", new Mail("all"));

        var token = (await RunAsync("show", "mails", "delayed", "--limit", "2")).Errors.Split("--after ")[1].Split()[0];
        var last = JsonElement.Parse((await RunAsync("show", "mails", "delayed", "--after", token, "--json")).Output);
        Assert.Equal("cy", last.GetProperty("headers").GetProperty("tenant").GetString());
        var found = JsonElement.Parse((await RunAsync("show", "mails", "delayed", "--attempt", "first", "--search", "\"To\": \"bob\"", "--json")).Output);
        Assert.Equal("bob", found.GetProperty("id").GetString());
        Assert.Equal("requeued 1 delayed job\n", (await RunAsync("requeue", "mails", "--id", "ann", "--state", "delayed")).Output);
        await RunAsync("cancel", "mails", "bob");
        Assert.Contains("canceled at", (await RunAsync("status", "mails", "bob")).Output, StringComparison.Ordinal);
        Assert.Equal("removed 1 waiting job\n", (await RunAsync("remove", "mails", "--all", "--state", "waiting")).Output);
        Assert.Contains("not recognized", (await RunAsync("remove", "mails", "--all", "--state", "completed")).Errors, StringComparison.Ordinal);
        await RunAsync("pause", "mails");
        await RunAsync("limit", "mails", "3");
        Assert.True(queue.GetStatistics() is { IsPaused: true, ConcurrencyLimit: 3 });

        await RunAsync("schedules", "pause", "mails", "tenant/7");
        Assert.Matches("tenant/7 .* stored .* paused", (await RunAsync("schedules", "list", "mails")).Output);
        await RunAsync("schedules", "remove", "mails", "tenant/7");
        Assert.Contains("has no schedule", (await RunAsync("schedules", "trigger", "mails", "tenant/7")).Errors, StringComparison.Ordinal);

        Task<ToolCall> RunAsync(params string[] words) => ToolCall.RunAsync(
            ["jobs", .. words, "-n", "jobs", "-l", "127.0.0.1:0", "-p", $"{node.Local.Id}@{node.Local.Address.EndPoints.First()}", "--wait", "100s"]);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_queue_is_exported_from_the_leader_a_member_and_a_directory(bool isPostcard)
    {
        var data = Directory.CreateTempSubdirectory();
        try
        {
            var options = new NetworkOptions { Replicas = 2, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };
            await using var node = await ProtocolNode.StartAsync("jobs", options with { Name = "a", DataDirectory = data.FullName });
            await using var other = await ProtocolNode.StartAsync("jobs", options);
            await other.SyncWithAsync(node.Local.Address);
            var queues = Array.ConvertAll([node, other], one => one.Jobs.WorkQueue<Mail>(
                "mails", new() { Format = isPostcard ? DatumFormat.Postcard : null, WriteTimeout = BusyMachine.Timeout, Lease = BusyMachine.Timeout }));
            var (queue, running) = (queues[0], new TaskCompletionSource());
            foreach (var to in (string[])["dead", "running", "waiting", "delayed"])
                await queue.EnqueueAsync(new Mail(to), new() { Id = to, Key = "k", Delay = TimeSpan.FromHours(to == "delayed" ? 1 : 0) });
            _ = queue.ProcessAsync(async (job, stop) =>
            {
                if (job.Number == 1)
                    await job.FailAsync("no \"mailbox\"\n");
                else if (running.TrySetResult())
                    await Task.Delay(Timeout.Infinite, stop);
            });
            await running.Task.WaitAsync(BusyMachine.Timeout);

            string[] export = ["jobs", "export", "mails", "-", "-n", "jobs", "-l", "127.0.0.1:0", "-p", $"{node.Local.Id}@{node.Local.Address.EndPoints.First()}"];
            var output = (await ToolCall.RunAsync([.. export, "--wait", "100s"])).Output;
            var jobs = Array.ConvertAll(output.Split('\n', StringSplitOptions.RemoveEmptyEntries), static line => JsonElement.Parse(line));
            Assert.Equal([1, 2, 3, 4], jobs.Select(static job => job.GetProperty("job").GetInt32()));
            Assert.All(jobs, static job => Assert.Equal(job.GetProperty("value").GetProperty("To").GetString(), job.GetProperty("state").GetString()));
            Assert.Equal("no \"mailbox\"\n", jobs[0].GetProperty("error").GetString());
            Assert.Equal(output, (await ToolCall.RunAsync(["group", "export", "mails", "-", "--data", data.FullName])).Output);

            other.Abort();
            await queue.When.Offline().WaitAsync(BusyMachine.Timeout);
            var stale = await ToolCall.RunAsync(isPostcard ? [.. export, "--from", "a", "--wait", "100s"] : export);
            Assert.Contains("may be stale", stale.Errors, StringComparison.Ordinal);
            Assert.Equal(output, stale.Output);
        }
        finally
        {
            data.Delete(recursive: true);
        }
    }

    public sealed record Mail(string To);
}
