using System.Diagnostics;

namespace Mosaik.Integrations.Tests.Processes;

/// <summary>Runs <c>StarvedPool</c> of tests/Mosaik.Web.Replica, which needs a process of its own because it blocks the thread pool.</summary>
[Slow]
public sealed class StarvationTests
{
    [Fact]
    public async Task Nodes_replicate_elect_renew_and_respond_while_every_pool_thread_is_blocked()
    {
        using var process = new Process
        {
            StartInfo = new(Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", [Programs.PathOf("Mosaik.Web.Replica"), "starve"])
            {
                RedirectStandardOutput = true,
            },
        };
        process.Start();
        try
        {
            string[] steps =
                ["replicated", "cache: 7, True", "elected", "kept: True, True", "warned", "application ran: False, False", "on the pool: True, True"];
            foreach (var step in steps)
                Assert.Equal(step, await process.StandardOutput.ReadLineAsync().WaitAsync(BusyMachine.Timeout));
        }
        finally
        {
            process.Kill();
        }
    }
}
