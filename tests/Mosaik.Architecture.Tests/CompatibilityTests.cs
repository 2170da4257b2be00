using System.Reflection;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks the public API against its snapshot in <c>tests/compat/api</c>, so that a review shows each change.</summary>
public sealed class CompatibilityTests
{
    internal static readonly string[] AssemblyNames =
    [
        "Mosaik", "Mosaik.Quic", "Mosaik.Postcard", "Mosaik.Waiting", "Mosaik.Testing", "Mosaik.Hosting", "Mosaik.Relay", "Mosaik.Tickets",
        "Mosaik.EntityFrameworkCore", "Mosaik.FusionCache", "Mosaik.ServiceDiscovery", "Mosaik.Aspire", "Mosaik.DistributedLock", "Mosaik.Orleans",
        "Mosaik.AspNetCore", "Mosaik.Ui",
    ];

    public static TheoryData<string> Assemblies => [.. AssemblyNames];

    [Theory, MemberData(nameof(Assemblies))]
    public void The_public_API_matches_its_snapshot(string assembly)
    {
        var (path, current) = (Repository.PathOf("tests", "compat", "api", assembly + ".txt"), PublicSurface.Of(Assembly.Load(assembly), includeInherited: false));
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_API") == "1")
            File.WriteAllText(path, string.Concat(current.Select(static line => line + "\n")));
        var recorded = File.ReadAllLines(path);
        string[] differences =
        [
            .. recorded.Except(current, StringComparer.Ordinal).Select(static line => $"- {line}"),
            .. current.Except(recorded, StringComparer.Ordinal).Select(static line => $"+ {line}"),
        ];
        Assert.True(differences is [], $"{path} is stale. Run this test with MOSAIK_RECORD_API=1.\n{string.Join('\n', differences)}");
    }
}
