using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>Locates the servers that <c>bench/peers.sh</c> starts, checks that they are running, and reads their CPU time.</summary>
public static class Brokers
{
    public const int RedisPort = 7001;
    public const int ReplicatedRedisPort = 7011;
    public const int NatsPort = 7002;
    public const int PostgresPort = 7401;

    /// <summary>The RabbitMQ servers of <c>bench/queue-peers.sh</c>.</summary>
    public static IReadOnlyList<int> RabbitPorts { get; } = [7131, 7132, 7133];

    /// <summary>The JetStream servers of <c>bench/queue-peers.sh</c>.</summary>
    public static IReadOnlyList<int> JetStreamPorts { get; } = [7151, 7152, 7153];

    /// <summary>The connection string of the server that <c>eng/lib/with-postgres</c> has started, or null.</summary>
    public static string? Postgres => Environment.GetEnvironmentVariable("MOSAIK_POSTGRES");

    /// <summary>The client ports of the three etcd members.</summary>
    public static IReadOnlyList<int> EtcdPorts { get; } = [7101, 7102, 7103];

    /// <summary>The client ports of the etcd cluster that stores its data on disk.</summary>
    public static IReadOnlyList<int> EtcdDiskPorts { get; } = [7104, 7105, 7106];

    /// <summary>The client ports of the etcd cluster with default timeouts, which also stores its data on disk.</summary>
    public static IReadOnlyList<int> EtcdDefaultsPorts { get; } = [7107, 7108, 7109];

    // The unit of /proc, USER_HZ, is 100 on every Linux.
    private const double TicksPerSecond = 100;

    /// <summary>Returns why a compared system is unavailable, or null if it is running.</summary>
    public static string? GetUnavailableReason(string peer) => peer switch
    {
        "nats" => IsOpen(NatsPort) ? null : "nats-server is not running (bench/peers.sh start nats)",
        "rabbitmq" => RabbitPorts.All(IsOpen) ? null : "RabbitMQ is not running (bench/queue-peers.sh)",
        "jetstream" => JetStreamPorts.All(IsOpen) ? null : "JetStream is not running (bench/queue-peers.sh)",
        "hangfire" => Postgres is not null ? null : "PostgreSQL is not running (eng/lib/with-postgres)",
        "postgres" => IsOpen(PostgresPort) ? null : "PostgreSQL is not running (bench/peers.sh start postgres)",
        "redis" => IsOpen(RedisPort) ? null : "redis-server is not running (bench/peers.sh start redis)",
        "redis-replicated" => IsOpen(ReplicatedRedisPort) ? null : "Redis is not running with replicas (bench/peers.sh start redis-replicated)",
        "etcd" => EtcdPorts.All(IsOpen) ? null : "etcd is not running (bench/peers.sh start etcd)",
        "etcd-disk" => EtcdDiskPorts.All(IsOpen) ? null : "etcd is not running on the disk (bench/peers.sh start etcd-disk)",
        "etcd-defaults" => EtcdDefaultsPorts.All(IsOpen) ? null : "etcd is not running with its defaults (bench/peers.sh start etcd-defaults)",
        _ => null,
    };

    /// <summary>The process id of a server.</summary>
    public static async Task<int> ProcessOfAsync(string peer) => int.Parse(
        await File.ReadAllTextAsync(Path.Combine(Root(), "artifacts", "peers", $"{peer}.pid")), CultureInfo.InvariantCulture);

    /// <summary>Restarts a server that has exited.</summary>
    public static async Task StartAsync(string peer)
    {
        var start = new ProcessStartInfo(Path.Combine(Root(), "bench", "peers.sh")) { RedirectStandardError = true };
        start.ArgumentList.Add("start");
        start.ArgumentList.Add(peer);
        using var script = Process.Start(start) ?? throw new InvalidOperationException("cannot run bench/peers.sh");
        await script.StandardError.ReadToEndAsync();
        await script.WaitForExitAsync();
    }

    /// <summary>Returns the CPU time used so far by all processes of a program, or 0 on systems other than Linux.</summary>
    public static double CpuSeconds(string program)
    {
        if (!OperatingSystem.IsLinux())
            return 0;
        var total = 0.0;
        foreach (var process in Directory.EnumerateDirectories("/proc").Where(static d => char.IsAsciiDigit(Path.GetFileName(d)[0])))
        {
            try
            {
                if (File.ReadAllText(process + "/comm").Trim() != program)
                    continue;
                // utime and stime are fields 14 and 15. Skip the process name first, because it may contain spaces.
                var stat = File.ReadAllText(process + "/stat");
                var fields = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
                total += (Ticks(fields[11]) + Ticks(fields[12])) / TicksPerSecond;
            }
            catch (IOException)
            {
                // The process has exited meanwhile.
            }
        }

        return total;
    }

    private static string Root()
    {
        for (var folder = new DirectoryInfo(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(Path.Combine(folder.FullName, "bench", "peers.sh")))
                return folder.FullName;
        }

        throw new InvalidOperationException("run it from a checkout: bench/peers.sh is needed");
    }

    private static long Ticks(string field) => long.Parse(field, CultureInfo.InvariantCulture);

    private static bool IsOpen(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Connect(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
