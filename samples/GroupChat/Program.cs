// A terminal chat without a server. The users are stored in a replicated map, and the history in a replicated list.
//
//   dotnet run --project samples/GroupChat -- --nickname ann
//   dotnet run --project samples/GroupChat -- --nickname bob --peer ADDRESS
using System.CommandLine;
using GroupChat;
using Microsoft.Extensions.Logging;
using Mosaik;
using Mosaik.Primitives;

var nickname = new Option<string>("--nickname", "-n") { Description = "The name that others see.", DefaultValueFactory = _ => "anon" };
var color = new Option<byte>("--color", "-c") { Description = "The ANSI color of the nickname, 31 to 36.", DefaultValueFactory = _ => 32 };
var roomName = new Option<string>("--room", "-r") { Description = "The room.", DefaultValueFactory = _ => "lobby" };
var peers = new Option<string[]>("--peer", "-p") { Description = "The address of a node in the room.", DefaultValueFactory = _ => [] };
var mdns = new Option<bool>("--mdns") { Description = "Finds other nodes on the local network with mDNS." };
var metrics = new Option<string?>("--metrics", "-m") { Description = "The address of the Prometheus endpoint, such as 127.0.0.1:9100." };
color.Validators.Add(given =>
{
    if (given.Tokens is [var token] && token.Value is not ("31" or "32" or "33" or "34" or "35" or "36"))
        given.AddError("--color must be a number from 31 to 36");
});
peers.Validators.Add(given =>
{
    foreach (var token in given.Tokens)
    {
        if (!EndpointAddress.IsResolvable(token.Value, out var problem))
            given.AddError($"--peer: {problem}");
    }
});

var command = new RootCommand("A group chat without a server.") { nickname, color, roomName, peers, mdns, metrics };
command.SetAction(async (given, end) =>
{
    using var logging = LoggerFactory.Create(log => log
        .SetMinimumLevel(LogLevel.Warning)
        .AddConsole(console => console.LogToStandardErrorThreshold = LogLevel.Trace));
    await using var network = await Network.StartAsync(
        Room.IdOf(given.GetRequiredValue(roomName)),
        new NetworkOptions
        {
            RustCompatible = true, // the Rust sample can share the room, which therefore has no key and no quorum
            Peers = given.GetRequiredValue(peers),
            Mdns = given.GetValue(mdns),
            PrometheusEndpoint = given.GetValue(metrics) is { } endPoint ? NetworkOptions.ParseBindAddress(endPoint) : null,
            LoggerFactory = logging,
        },
        end);
    Console.WriteLine($"others join with: --peer {network.Local.Address}");

    // On Ctrl+C, the user leaves the room before the node leaves the network.
    await network.RunAsync(async stop =>
    {
        await using var room = new Room(network, new UserInfo(given.GetRequiredValue(nickname), given.GetRequiredValue(color)));
        await room.RunAsync(stop);
    }, end);
});

try
{
    var settings = new InvocationConfiguration { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null };
    var words = new ParserConfiguration { ResponseFileTokenReplacer = null }; // an argument that starts with @ is not a response file
    return await command.Parse(args, words).InvokeAsync(settings);
}
catch (Exception error) when (error is MosaikException or FormatException)
{
    Console.Error.WriteLine(error.Message);
    return 1;
}
