namespace Mosaik.EndToEnd.Tests;

/// <summary>The bootstrap sample: a node that knows only its address discovers all other nodes.</summary>
public sealed class BootstrapTests
{
    [Fact, Slow]
    public async Task Two_nodes_that_know_only_the_bootstrap_node_find_each_other()
    {
        await using var bootstrap = ToolProcess.Sample(
            "Bootstrap", "--secret", "a bootstrap node", "--network-id", "e2e-bootstrap", "--listen", "127.0.0.1:0", "--no-relay", "--rust-compatible");
        await bootstrap.OutputAsync(static output => output.Contains("Bootstrap node started: ", StringComparison.Ordinal), "its address");
        var address = bootstrap.Output.Split("Bootstrap node started: ")[1].Split(", ")[0];

        string[] arguments = ["--network", "e2e-bootstrap", "--stream", "lines", "--peer", address];
        await using var subscriber = ToolProcess.Mosaik(["sub", .. arguments, "--count", "1"]);
        await using var publisher = ToolProcess.Mosaik(["pub", .. arguments]);
        await publisher.FeedTextAsync("found\n");
        Assert.True(await subscriber.ExitAsync() == 0, subscriber.Errors);
        Assert.Equal("found\n", subscriber.Output);

        bootstrap.Interrupt();
        Assert.True(await bootstrap.ExitAsync() == 0, bootstrap.Errors + bootstrap.Output);
    }

    [Fact, Slow]
    public async Task Its_identity_comes_from_the_environment()
    {
        await using var id = ToolProcess.Mosaik("id", "--secret", "a bootstrap node");
        Assert.Equal(0, await id.ExitAsync());
        await using var bootstrap = ToolProcess.Sample(
            new Dictionary<string, string>
            {
                ["MOSAIK_BOOTSTRAP_SECRET"] = "a bootstrap node",
                ["MOSAIK_BOOTSTRAP_KEY"] = "a key that only tests have",
                ["MOSAIK_BOOTSTRAP_LISTEN"] = "127.0.0.1:0",
                ["MOSAIK_BOOTSTRAP_NO_RELAY"] = "1",
            },
            "Bootstrap");
        await bootstrap.OutputAsync(
            output => output.Contains($"Bootstrap node started: {id.Output.Trim()}@127.0.0.1:", StringComparison.Ordinal), "its address");
        Assert.Contains("No network name is set", bootstrap.Output, StringComparison.Ordinal);
    }
}
