using System.Net;
using Mosaik.Functions;

namespace Mosaik.EndToEnd.Member;

/// <summary>Serves the function "front" by calling the function "back", and appends "!" to the reply or the error. eng/rust runs it.</summary>
internal static class Forwarder
{
    public static async Task RunAsync(string networkName, string listen, string peer)
    {
        await using var network = await OpenNode.StartAsync(networkName, new NetworkOptions { BindAddresses = [IPEndPoint.Parse(listen)], Peers = [peer] });
        var back = network.Functions.Caller(new FunctionDefinition<string, string, string>("back"));
        await using var front = network.Functions.Serve(new FunctionDefinition<string, string, string>("front"), async (request, call) =>
        {
            try
            {
                return await back.CallAsync(request, call.CancellationToken) + "!";
            }
            catch (FunctionException<string> failure)
            {
                throw new FunctionException<string>(failure.Error + "!");
            }
        });
        await network.Completion;
    }
}
