using Mosaik.Primitives;

namespace StockService;

/// <summary>The configuration that a deployment would provide, for three replicas on one machine.</summary>
internal static class Local
{
    public static Dictionary<string, string?> SettingsOf(int replica, IConfiguration configuration, string[] args)
    {
        var http = configuration.GetValue("HttpPort", 5000);
        var udp = configuration.GetValue("UdpPort", 7000);
        var settings = new Dictionary<string, string?>
        {
            ["Urls"] = $"http://127.0.0.1:{http + replica}",
            ["Mosaik:Secret"] = SecretOf(replica),
            ["Mosaik:Listen"] = $"127.0.0.1:{udp + replica}",
            ["Mosaik:Peers:0"] = PeerOf(1),
            ["Mosaik:Peers:1"] = PeerOf(2),
            ["Mosaik:Peers:2"] = PeerOf(3),
            ["Mosaik:Groups:stock:Key"] = "a real service has a key that cannot be guessed",
            ["Mosaik:Replicas"] = "3",
            ["Mosaik:Allow"] = "OpenNetwork,NoPersistence,TemporaryDirectory", // acceptable only for a demonstration on loopback
        };
        if (new ConfigurationBuilder().AddCommandLine(args).Build()["data"] is { } data)
            settings["Mosaik:DataDirectory"] = Path.GetFullPath(Path.Combine(data, $"replica-{replica}"));
        return settings;

        string PeerOf(int other) => $"{SecretKey.FromText(SecretOf(other)).PeerId}@127.0.0.1:{udp + other}";
    }

    private static string SecretOf(int replica) => $"stock service, replica {replica}";
}
