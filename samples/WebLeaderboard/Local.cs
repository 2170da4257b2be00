using Mosaik.Primitives;

namespace WebLeaderboard;

/// <summary>The configuration that a deployment would provide, for three instances on one machine.</summary>
internal static class Local
{
    public static Dictionary<string, string?> SettingsOf(int instance, IConfiguration configuration)
    {
        var http = configuration.GetValue("HttpPort", 5100);
        var udp = configuration.GetValue("UdpPort", 7100);
        return new Dictionary<string, string?>
        {
            ["Urls"] = $"http://127.0.0.1:{http + instance}",
            ["Mosaik:Secret"] = SecretOf(instance),
            ["Mosaik:Listen"] = $"127.0.0.1:{udp + instance}",
            ["Mosaik:Peers:0"] = PeerOf(1),
            ["Mosaik:Peers:1"] = PeerOf(2),
            ["Mosaik:Allow"] = "OpenNetwork,NoPersistence", // acceptable only for a demonstration on loopback
            ["Mosaik:Replicas"] = "3", // needs a quorum of two of the three instances
        };

        string PeerOf(int other) => $"{SecretKey.FromText(SecretOf(other)).PeerId}@127.0.0.1:{udp + other}";
    }

    private static string SecretOf(int instance) => $"web leaderboard, instance {instance}";
}
