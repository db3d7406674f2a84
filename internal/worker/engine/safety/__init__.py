"""Checks that keep a job from harming a table or its application."""
