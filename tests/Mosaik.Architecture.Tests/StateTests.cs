using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Limits the number of fields per type. Large state must be split into types by responsibility, not merely into partial files.
/// </summary>
public sealed class StateTests
{
    [Theory]
    [InlineData("Mosaik", "Mosaik.Groups.Driver", 19)]
    [InlineData("Mosaik", "Mosaik.Groups.Protocol.Raft", 35)]
    [InlineData("Mosaik.Quic", "Mosaik.Quic", 34)]
    public void No_type_exceeds_the_field_limit(string project, string namespacePrefix, int maxFields)
    {
        var oversized =
            from type in Assembly.Load(project).GetTypes()
            where type.Namespace?.StartsWith(namespacePrefix, StringComparison.Ordinal) == true
                && !type.IsDefined(typeof(CompilerGeneratedAttribute))
                && !(type.IsPublic && type.Name.EndsWith("Options", StringComparison.Ordinal))  // options are configuration, not state
            let fields = type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.Public | BindingFlags.DeclaredOnly)
            where fields.Length > maxFields
            select $"{type}: {fields.Length} fields";
        Assert.Empty(oversized);
    }
}
