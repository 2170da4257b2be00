using System.Reflection;
using Mosaik.Quic;

namespace Mosaik.Architecture.Tests;

/// <summary>ReadyToRun skips every method whose signature has a type with a 128-bit integer field, and the callers of such methods.</summary>
public sealed class PrecompilationTests
{
    [Fact]
    public void Types_of_the_consensus_and_transport_paths_have_no_128_bit_fields() => Assert.Empty(
        from type in typeof(Network).Assembly.GetTypes().Concat(typeof(RandomSource).Assembly.GetTypes())
        where type.Namespace?.Split('.') is ["Mosaik", "Groups" or "Storage" or "Networking" or "Streams" or "Quic", ..] and not [.., "Crypto"]
        from member in type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
        where (Nullable.GetUnderlyingType(member.FieldType) ?? member.FieldType).Name is nameof(UInt128) or nameof(Int128)
        select $"{type.FullName}.{member.Name}");
}
