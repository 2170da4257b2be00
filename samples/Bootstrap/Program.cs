// A seed node: an ordinary node with a fixed address, through which other nodes join. It opens no stream, group or collection.
using System.CommandLine;
using Bootstrap;
using Microsoft.Extensions.Logging;
using Mosaik;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

var command = new RootCommand("Runs a seed node through which other nodes join. Every option has a MOSAIK_BOOTSTRAP_* variable.")
{
    Options.Secret, Options.Key, Options.PreviousKey, Options.Network, Options.Peers, Options.Tags, Options.Listen, Options.Relays,
    Options.Dht, Options.NoRelay, Options.RustCompatible, Options.Verbose, Options.Quiet,
};
command.Validators.Add(Options.RefuseBoth);
command.SetAction(async (given, end) =>
{
    using var logging = LoggerFactory.Create(log => log.SetMinimumLevel(Options.LevelOf(given)).AddSimpleConsole(line => line.SingleLine = true));
    var log = logging.CreateLogger("Bootstrap");
    var secret = await Options.ReadSecretAsync(given, Options.Secret, "SECRET", end);
    if (secret is null)
        Log.RandomSecret(log);
    var key = await Options.ReadSecretAsync(given, Options.Key, "KEY", end);
    if (key is null && !given.GetValue(Options.RustCompatible))
        throw new FormatException("Set MOSAIK_BOOTSTRAP_KEY to the network key. For a network with Rust nodes, which has no key, pass --rust-compatible.");
    if (given.GetValue(Options.Network) is not { } id)
        Log.RandomNetwork(log, id = Guid.NewGuid().ToString());
    var peers = Options.PeersOf(given.GetRequiredValue(Options.Peers));
    var tags = Options.ItemsOf(given.GetRequiredValue(Options.Tags));
    var relays = given.GetValue(Options.NoRelay) ? [] : Options.ItemsOf(given.GetRequiredValue(Options.Relays));

    // Names are hashed, so a stray newline or quote from an environment file would change the id. SettingText guards against that.
    await using var network = await Network.StartAsync(SettingText.Read(id), new NetworkOptions
    {
        SecretKey = secret is null ? null : SecretKey.FromText(secret),
        Key = key,
        RustCompatible = given.GetValue(Options.RustCompatible),
        PreviousKey = await Options.ReadSecretAsync(given, Options.PreviousKey, "PREVIOUS_KEY", end),
        BindAddresses = [NetworkOptions.ParseBindAddress(given.GetRequiredValue(Options.Listen))],
        Peers = peers,
        DhtNodes = Options.ItemsOf(given.GetRequiredValue(Options.Dht)),
        Discovery = new DiscoveryOptions { Tags = [.. tags.Select(SettingText.Read).Select(Tag.From)] },
        Relay = RelayMode.FromSetting(relays),
        LoggerFactory = logging,
    }, end);

    // Ctrl+C and SIGTERM (systemd, containers) shut the node down gracefully.
    await network.RunAsync(stop =>
    {
        Log.Started(log, network.Local.Address, network.NetworkId, string.Join(", ", tags), string.Join(", ", peers), string.Join(", ", relays));
        return Task.Delay(Timeout.Infinite, stop);
    }, end);
});

try
{
    var settings = new InvocationConfiguration { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null };
    var words = new ParserConfiguration { ResponseFileTokenReplacer = null }; // an argument that starts with @ is not a response file
    return await command.Parse(args, words).InvokeAsync(settings);
}
catch (Exception error) when (error is MosaikException or FormatException or IOException or UnauthorizedAccessException)
{
    Console.Error.WriteLine(error.Message);
    return 1;
}
