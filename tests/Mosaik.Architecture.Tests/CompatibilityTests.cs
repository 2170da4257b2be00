using System.Reflection;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that the public API stays source- and binary-compatible with earlier releases (docs/compatibility.md).</summary>
public sealed class CompatibilityTests
{
    public static TheoryData<string> Assemblies =>
        ["Mosaik", "Mosaik.Quic", "Mosaik.Postcard", "Mosaik.Waiting", "Mosaik.Testing", "Mosaik.Hosting", "Mosaik.Relay", "Mosaik.Tickets",
        "Mosaik.EntityFrameworkCore", "Mosaik.FusionCache", "Mosaik.ServiceDiscovery", "Mosaik.Aspire",
        "Mosaik.DistributedLock", "Mosaik.Orleans",
        "Mosaik.AspNetCore", "Mosaik.Ui"];

    [Theory, MemberData(nameof(Assemblies))]
    public void The_released_API_is_unchanged(string assembly)
    {
        var current = PublicSurface.Of(Assembly.Load(assembly), includeInherited: true);
        SourceText.AssertNone(Released(assembly).Where(line => !current.Contains(line)));
    }

    /// <summary>
    /// Every merged API counts as released. <c>MOSAIK_RECORD_API=1</c> adds new members to the baseline, after which they must not change.
    /// </summary>
    [Theory, MemberData(nameof(Assemblies))]
    public void The_public_API_is_in_the_baseline(string assembly)
    {
        var released = IsRecording && !File.Exists(BaselinePath(assembly)) ? [] : Released(assembly); // a new assembly has no baseline yet
        var added = PublicSurface.Of(Assembly.Load(assembly), includeInherited: false).Where(line => !released.Contains(line)).ToArray();
        if (IsRecording)
            File.WriteAllLines(BaselinePath(assembly), released.Concat(added).Order(StringComparer.Ordinal));
        else
            SourceText.AssertNone(added);
    }

    /// <summary>A new abstract member would break existing implementations of an interface.</summary>
    [Theory, MemberData(nameof(Assemblies))]
    public void Released_interfaces_gain_no_abstract_members(string assembly)
    {
        var released = Released(assembly);
        var interfaces = released.Where(static line => line.StartsWith("interface ", StringComparison.Ordinal))
            .Select(static line => line["interface ".Length..].Split(" where ")[0]).ToList();
        SourceText.AssertNone(
            from line in PublicSurface.Of(Assembly.Load(assembly), includeInherited: false)
            where line.Contains(" : abstract ", StringComparison.Ordinal) && !released.Contains(line)
            where interfaces.Exists(name => line.StartsWith(name + ".", StringComparison.Ordinal))
            select line);
    }

    private static bool IsRecording => Environment.GetEnvironmentVariable("MOSAIK_RECORD_API") == "1";

    private static HashSet<string> Released(string assembly)
    {
        var lines = File.ReadLines(BaselinePath(assembly)).ToHashSet(StringComparer.Ordinal);
        Assert.NotEmpty(lines);
        return lines;
    }

    private static string BaselinePath(string assembly) => Repository.PathOf("tests", "compat", "api", assembly + ".txt");
}
