using PolyType;

namespace Mosaik.Postcard.Tests;

public sealed class DeferredCasesTests
{
    [Fact]
    public void A_deferred_case_is_built_only_when_it_is_used()
    {
        var serializer = new PostcardSerializer();
        Assert.Equal([1, 7], serializer.Encode<Deferred>(new Deferred.Supported(7)));
        Assert.Equal(new Deferred.Supported(7), serializer.Decode<Deferred>([1, 7]));
        Assert.Throws<NotSupportedException>(() => serializer.Encode<Deferred>(new Deferred.Unsupported(Half.One)));
    }

    [Fact]
    public void Other_unions_reject_an_unsupported_case_before_any_value_is_written() =>
        Assert.Throws<NotSupportedException>(() => new PostcardSerializer().GetConverter<Eager>());

    [DeferredCases, DerivedTypeShape(typeof(Supported), Tag = 1), DerivedTypeShape(typeof(Unsupported), Tag = 2)]
    public abstract record Deferred
    {
        public sealed record Supported(byte Number) : Deferred;

        public sealed record Unsupported(Half Number) : Deferred;
    }

    [DerivedTypeShape(typeof(Supported), Tag = 1), DerivedTypeShape(typeof(Unsupported), Tag = 2)]
    public abstract record Eager
    {
        public sealed record Supported(byte Number) : Eager;

        public sealed record Unsupported(Half Number) : Eager;
    }
}
