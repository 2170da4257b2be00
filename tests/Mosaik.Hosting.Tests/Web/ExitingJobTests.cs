using System.Diagnostics;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.AspNetCore.SignalR;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A process that sends to the clients of a hub, and exits without stopping or disposing its host.</summary>
public sealed class ExitingJobTests
{
    /// <summary>The environment variable that makes this program run as the job. Its value is the peer address.</summary>
    internal const string PeerVariable = "MOSAIK_TEST_JOB_PEER";

    /// <summary>It needs several round trips, so it cannot leave the process before an immediate exit.</summary>
    private static readonly string Text = new('x', 200_000);

    [Fact, Slow]
    public async Task Its_last_message_is_delivered()
    {
        await using var server = await ChatServer.StartAsync("");
        await using var client = await ChatClient.ConnectAsync(server.Url);
        var program = typeof(ExitingJobTests).Assembly.Location;
        using var job = new Process
        {
            StartInfo = new(Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", [program])
            {
                Environment = { ["DOTNET_STARTUP_HOOKS"] = program, [PeerVariable] = server.NodeAddress },
            },
        };
        job.Start();
        try
        {
            await job.WaitForExitAsync().WaitAsync(BusyMachine.Timeout);
            Assert.Equal(0, job.ExitCode);
            Assert.Equal(Text, await client.NextAsync());
        }
        finally
        {
            job.Kill();
        }
    }

    internal static async Task RunJobAsync(string peer)
    {
        var host = Hosts.Build(
            static services => services.AddMosaik("chat", static o => o with { Streams = o.Streams with { DrainTimeout = BusyMachine.Timeout } })
                .Services.AddSignalR().AddMosaik(),
            $"Peers={peer}");

        // A busy machine may need longer to connect than an exiting process waits.
        await ((MosaikHubLifetimeManager<ChatHub>)host.Services.GetRequiredService<HubLifetimeManager<ChatHub>>()).Backplane.WaitForServersAsync(1);
        await host.Services.GetRequiredService<IHubContext<ChatHub>>().Clients.All.SendAsync("said", Text);
    }
}
