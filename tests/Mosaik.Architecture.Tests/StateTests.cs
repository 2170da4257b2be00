using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Architecture.Tests;

/// <summary>An object that everything can touch is not understood by anybody: state is split by subject, not into part files.</summary>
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
                && !(type.IsPublic && type.Name.EndsWith("Options", StringComparison.Ordinal))  // a list of settings is no state
            let fields = type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.Public | BindingFlags.DeclaredOnly)
            where fields.Length > mostFields
            select $"{type}: {fields.Length} fields";
        Assert.Empty(heaps);
    }
}
