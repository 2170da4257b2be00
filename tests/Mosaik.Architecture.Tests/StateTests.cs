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
    public void No_type_keeps_everything(string project, string room, int mostFields)
    {
        var heaps =
            from type in Assembly.Load(project).GetTypes()
            where type.Namespace?.StartsWith(room, StringComparison.Ordinal) == true
                && !type.IsDefined(typeof(CompilerGeneratedAttribute))
                && !(type.IsPublic && type.Name.EndsWith("Options", StringComparison.Ordinal))  // options are configuration, not state
            let fields = type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.Public | BindingFlags.DeclaredOnly)
            where fields.Length > mostFields
            select $"{type}: {fields.Length} fields";
        Assert.Empty(heaps);
    }
}
