namespace Mosaik.Postcard.Tests;

public sealed class OptionalTests
{
    [Fact]
    public void A_null_reference_has_no_value()
    {
        Optional<string> nothing = null;
        string? maybe = null;
        Optional<string> found = maybe;
        Assert.False(nothing.HasValue);
        Assert.False(found.HasValue);
        Assert.Equal(default, found);
    }

    [Fact]
    public void A_null_nullable_inside_an_optional_is_a_value()
    {
        Optional<int?> inner = (int?)null;
        Assert.True(inner.HasValue);
        Assert.Equal(new Optional<int>(0), 0);
    }
}
