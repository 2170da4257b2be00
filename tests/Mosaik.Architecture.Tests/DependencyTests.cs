namespace Mosaik.Architecture.Tests;

/// <summary>Dependencies between modules run one way only; protocol logic is pure.</summary>
public sealed class DependencyTests
{
    [Fact]
    public void Every_type_lives_in_a_known_module()
    {
        var unassigned = Modules.Types.Where(t => Modules.Of(t) is null).Select(t => t.FullName);
        Assert.Empty(unassigned);
    }

    [Fact]
    public void Dependencies_between_modules_run_one_way()
    {
        var wrong =
            from type in Modules.Types
                // NetworkCollections opens tables and caches too, in partial files that belong to those modules.
            let module = Modules.TopLevelName(type) == "NetworkCollections" ? "Mosaik" : Modules.Of(type)
            from dependency in type.Dependencies
            let target = Modules.Of(dependency.Target)
            where target is not null && target != module && !Modules.Dependencies[module].Contains(target)
            select $"{type.FullName} ({module}) uses {dependency.Target.FullName} ({target})";
        AssertNone(wrong);
    }

    [Fact]
    public void Dependencies_inside_the_quic_module_run_one_way()
    {
        var wrong =
            from type in Modules.Types
            let folder = Modules.QuicFolderOf(type.Namespace.FullName)
            where folder is not null && Modules.QuicDependencies.ContainsKey(folder)
            from dependency in type.Dependencies
            let target = Modules.QuicFolderOf(Modules.NamespaceOf(dependency.Target))
            where target is not null && target != folder && !Modules.QuicDependencies[folder].Contains(target)
            select $"{type.FullName} uses {dependency.Target.FullName}";
        AssertNone(wrong);
    }

    [Fact]
    public void Protocol_logic_uses_no_task_socket_clock_or_logger()
    {
        var wrong =
            from type in Modules.Types
            where Modules.IsPure(type.Namespace.FullName)
            from dependency in type.Dependencies
            where IsImpure(dependency.Target.FullName)
            select $"{type.FullName} uses {dependency.Target.FullName}";
        AssertNone(wrong);
    }

    [Fact]
    public void Protocol_logic_uses_no_driver()
    {
        var wrong =
            from type in Modules.Types
            where Modules.IsPure(type.Namespace.FullName)
            from dependency in type.Dependencies
            where Modules.IsDriver(Modules.NamespaceOf(dependency.Target))
            select $"{type.FullName} uses {dependency.Target.FullName}";
        AssertNone(wrong);
    }

    [Fact]
    public void Every_core_lives_among_the_protocol_logic()
    {
        var cores = Modules.Types.Where(t => t.Name.EndsWith("Core", StringComparison.Ordinal)).ToArray();
        AssertNone(cores.Where(t => !Modules.IsPure(t.Namespace.FullName)).Select(t => t.FullName));
        // A rule that matches nothing proves nothing.
        Assert.Superset(
            new HashSet<string>
            {
                "QuicConnectionCore", "QuicEndpointCore", "TlsHandshakeCore", "DiscoveryCore", "AnnounceCore", "GossipCore",
                "RaftCore", "BondTableCore", "HeartbeatCore",
            },
            cores.Select(t => t.Name).ToHashSet());
    }

    private static void AssertNone(IEnumerable<string> wrong)
    {
        var lines = wrong.Distinct().Order(StringComparer.Ordinal).ToArray();
        Assert.True(lines.Length == 0, string.Join('\n', lines));
    }

    private static bool IsImpure(string name) =>
        name.StartsWith("System.Threading.", StringComparison.Ordinal)
        || name.StartsWith("System.Net.Sockets.", StringComparison.Ordinal)
        || name.StartsWith("Microsoft.Extensions.Logging.", StringComparison.Ordinal)
        || name is "System.TimeProvider" or "System.Random" or "System.Diagnostics.Stopwatch"
            or "System.Security.Cryptography.RandomNumberGenerator" or "System.DateTime" or "System.Environment";
}
